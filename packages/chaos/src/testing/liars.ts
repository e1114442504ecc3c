import type { Caller, Told } from "../clients/index.ts";

/** Wraps a caller, replacing only its `call` method. */
function through(honest: Caller, answer: (key: string, args: readonly string[]) => Promise<Told>): Caller {
  return {
    kind: "liar",
    keepsOrder: honest.keepsOrder,
    call: answer,
    reconnect: () => honest.reconnect(),
    close: () => honest.close(),
  };
}

/**
 * Returns a stale value for one GET: a value that this caller has seen overwritten. Every value is written only once,
 * so the read is a violation regardless of what the other clients do.
 */
export function staleOnce(honest: Caller, lied: () => void): Caller {
  const replaced = new Map<string, string>();
  const seen = new Map<string, string>();
  let done = false;
  return through(honest, async (key, args) => {
    const told = await honest.call(key, args);
    if (args[0] !== "GET" || told.outcome !== "done" || typeof told.value !== "string" || done) return told;
    const old = replaced.get(key);
    if (old !== undefined && old !== told.value) {
      done = true;
      lied();
      return { outcome: "done", value: old };
    }
    const before = seen.get(key);
    if (before !== undefined && before !== told.value) replaced.set(key, before);
    seen.set(key, told.value);
    return told;
  });
}

/** After `after` real SETs, acknowledges further SETs without sending them. */
export function losesWrites(honest: Caller, after: number): Caller {
  let sent = 0;
  return through(honest, (key, args) => {
    if (args[0] !== "SET") return honest.call(key, args);
    sent += 1;
    return sent > after ? Promise.resolve({ outcome: "done", value: "OK" }) : honest.call(key, args);
  });
}

/** Reports SETs as having had no effect, although they were applied. */
export function deniesWrites(honest: Caller): Caller {
  return through(honest, async (key, args) => {
    const told = await honest.call(key, args);
    return args[0] === "SET" ? { outcome: "refused", why: "a lie" } : told;
  });
}

/** Sends every command of this name twice, like a client that retries unsafely. */
export function sendsTwice(honest: Caller, name: string): Caller {
  return through(honest, async (key, args) => {
    if (args[0] === name) await honest.call(key, args);
    return honest.call(key, args);
  });
}

/** Deletes only the first two keys of a multi-key DEL. */
export function deletesHalf(honest: Caller): Caller {
  return through(honest, async (key, args) => {
    if (args[0] !== "DEL" || args.length < 4) return honest.call(key, args);
    let deleted = 0;
    for (const one of args.slice(1, 3)) {
      const told = await honest.call(one, ["DEL", one]);
      if (told.outcome === "done") deleted += told.value as number;
    }
    return { outcome: "done", value: deleted };
  });
}

/** Reports an unknown outcome for every second write. Half of those writes are never sent. */
export function forgets(honest: Caller): Caller {
  let writes = 0;
  return through(honest, async (key, args) => {
    if (args[0]?.endsWith("GET") === true || args[0] === "EXISTS") return honest.call(key, args);
    writes += 1;
    const told: Told = writes % 4 === 0 ? { outcome: "unknown", why: "not sent" } : await honest.call(key, args);
    return writes % 4 === 2 ? { outcome: "unknown", why: "sent" } : told;
  });
}
