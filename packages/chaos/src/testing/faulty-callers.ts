import type { AttemptResult, Caller } from "../clients/index.ts";

/** Wraps a caller, replacing only its `call` method. */
function withCall(honest: Caller, call: (key: string, args: readonly string[]) => Promise<AttemptResult>): Caller {
  return {
    kind: "liar",
    keepsOrder: honest.keepsOrder,
    call,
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
  return withCall(honest, async (key, args) => {
    const result = await honest.call(key, args);
    if (args[0] !== "GET" || result.outcome !== "done" || typeof result.value !== "string" || done) return result;
    const old = replaced.get(key);
    if (old !== undefined && old !== result.value) {
      done = true;
      lied();
      return { outcome: "done", value: old };
    }
    const before = seen.get(key);
    if (before !== undefined && before !== result.value) replaced.set(key, before);
    seen.set(key, result.value);
    return result;
  });
}

/** After `after` real SETs, acknowledges further SETs without sending them. */
export function losesWrites(honest: Caller, after: number): Caller {
  let sent = 0;
  return withCall(honest, (key, args) => {
    if (args[0] !== "SET") return honest.call(key, args);
    sent += 1;
    return sent > after ? Promise.resolve({ outcome: "done", value: "OK" }) : honest.call(key, args);
  });
}

/** Reports SETs as having had no effect, although they were applied. */
export function deniesWrites(honest: Caller): Caller {
  return withCall(honest, async (key, args) => {
    const result = await honest.call(key, args);
    return args[0] === "SET" ? { outcome: "refused", why: "a lie" } : result;
  });
}

/** Sends every command of this name twice, like a client that retries unsafely. */
export function sendsTwice(honest: Caller, name: string): Caller {
  return withCall(honest, async (key, args) => {
    if (args[0] === name) await honest.call(key, args);
    return honest.call(key, args);
  });
}

/** Deletes only the first two keys of a multi-key DEL. */
export function deletesHalf(honest: Caller): Caller {
  return withCall(honest, async (key, args) => {
    if (args[0] !== "DEL" || args.length < 4) return honest.call(key, args);
    let deleted = 0;
    for (const one of args.slice(1, 3)) {
      const result = await honest.call(one, ["DEL", one]);
      if (result.outcome === "done") deleted += result.value as number;
    }
    return { outcome: "done", value: deleted };
  });
}

/** Reports an unknown outcome for every second write. Half of those writes are never sent. */
export function forgets(honest: Caller): Caller {
  let writes = 0;
  return withCall(honest, async (key, args) => {
    if (args[0]?.endsWith("GET") === true || args[0] === "EXISTS") return honest.call(key, args);
    writes += 1;
    const result: AttemptResult =
      writes % 4 === 0 ? { outcome: "unknown", why: "not sent" } : await honest.call(key, args);
    return writes % 4 === 2 ? { outcome: "unknown", why: "sent" } : result;
  });
}
