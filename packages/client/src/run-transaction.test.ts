import { afterEach, expect, test } from "vitest";
import { type Client, Conflict, connect, Timeout } from "./index.ts";
import { POOL_CONNECTIONS_MAX } from "./limits.ts";
import { FakeStore } from "./testing/fake-store.ts";

const ends: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

async function start(): Promise<[Client, FakeStore]> {
  const store = await FakeStore.start(2);
  const client = await connect({ addresses: store.addresses });
  ends.push(
    () => client.destroy(),
    () => store.stop(),
  );
  return [client, store];
}

/** Injects a fault once, for an EXEC. */
function atExec(store: FakeStore, fault: string): void {
  let done = false;
  store.fault = (args) => {
    if (done || args.at(-1) !== "EXEC") return undefined;
    done = true;
    return fault;
  };
}

test.each([false, true])("compareAndSet treats null as a missing key (on an older Redis: %s)", async (isPlain) => {
  const [client, store] = await start();
  store.plain = isPlain;
  expect(await client.compareAndSet("k", "1", "2")).toBe(false);
  expect(await client.compareAndSet("k", null, "1")).toBe(true);
  expect(await client.compareAndSet("k", null, "2")).toBe(false);
  expect(await client.compareAndSet("k", "1", "2")).toBe(true);
  expect(await client.compareAndSet("k", "1", null)).toBe(false);
  expect(await client.compareAndSet("k", "2", null)).toBe(true);
  expect(store.values.has("k")).toBe(false);
  expect(store.commands.filter((command) => command.startsWith("WATCH"))).toHaveLength(isPlain ? 6 : 2);
});

test.each(["lost before", "lost after"])("a conditional write whose reply is %s returns true", async (fault) => {
  const [client, store] = await start();
  await client.put("k", "1");
  const faults = [fault];
  store.fault = (args) => (args.includes("IFEQ") ? faults.shift() : undefined);
  expect(await client.compareAndSet("k", "1", "2", { ttlMs: 5 })).toBe(true);
  expect(store.commands.at(-1)).toMatch(/^SHERD.ONCE .+ SET k 2 IFEQ 1 PX 5$/);
});

test("compareAndSet returns false for another value, even if the server refuses all writes", async () => {
  const [client, store] = await start();
  await client.put("k", "1");
  store.fault = (args) => (args.includes("SET") ? "-OOM no memory\r\n" : undefined);
  expect(await client.compareAndSet("k", "2", "3")).toBe(false);
});

test("compareAndSet uses a transaction for a user who may not run DELIFEQ", async () => {
  const [client, store] = await start();
  await client.put("k", "1");
  store.fault = (args) => (args.includes("DELIFEQ") ? "-NOPERM no\r\n" : undefined);
  expect(await client.compareAndSet("k", "1", null)).toBe(true);
  expect(store.values.has("k")).toBe(false);
});

test.each(["lost before", "lost after", "-INDETERMINATE nobody knows\r\n"])(
  "a compareAndSet whose EXEC ends with %j is applied once and returns true",
  async (fault) => {
    const [client, store] = await start();
    await client.put("other", "1");
    atExec(store, fault);
    expect(await client.compareAndSet("k", null, "2")).toBe(true);
    expect(store.values.get("k")).toBe("2");
  },
);

test("the body runs again if a key that it read changes before the commit", async () => {
  const [client, store] = await start();
  store.values.set("n", "1");
  let runs = 0;
  const before = await client.transaction(async (transaction) => {
    runs += 1;
    const value = await transaction.get("n");
    if (runs === 1) store.values.set("n", "10");
    transaction.put("n", String(Number(value) + 1));
    return value;
  });
  expect([before, runs, store.values.get("n")]).toEqual(["10", 2, "11"]);
});

test("transactions of one client on one key do not starve each other", async () => {
  const [client, store] = await start();
  const add = (): Promise<void> =>
    client.transaction(async (transaction) => {
      transaction.put("n", String(Number(await transaction.get("n")) + 1));
    });
  await Promise.all(Array.from({ length: 50 }, add));
  expect(store.values.get("n")).toBe("50");
});

test("a transaction that always conflicts fails with Conflict at its deadline", async () => {
  const [client, store] = await start();
  let other = 0;
  const never = (): Promise<unknown> =>
    client
      .transaction(
        async (transaction) => {
          await transaction.get("n");
          other += 1;
          store.values.set("n", String(other));
          transaction.put("n", "mine");
        },
        { timeoutMs: 100 },
      )
      .catch((error: unknown) => error);
  let failure = await never();
  // The call can also time out in the middle of an attempt.
  while (failure instanceof Timeout) failure = await never();
  expect(failure).toBeInstanceOf(Conflict);
  expect(store.values.get("n")).toBe(String(other));
});

test("a transaction without reads is one write, retried with its sequence number", async () => {
  const [client, store] = await start();
  atExec(store, "lost after");
  await client.transaction((transaction) => {
    transaction.increment("{a}1");
    transaction.increment("{a}2", 5);
    transaction.delete("{a}3");
  });
  expect([...store.values]).toEqual([
    ["{a}1", "1"],
    ["{a}2", "5"],
  ]);
});

test("a transaction on two slots uses a forwarding connection, whether it reads or not", async () => {
  const [client, store] = await start();
  await client.transaction((transaction) => {
    transaction.put("a", "1");
    transaction.put("b", "2");
  });
  expect(store.commands.slice(0, 2)).toEqual(["SHERD.FORWARD", expect.stringMatching(/^SHERD.OPEN a /)]);
  const before = store.commands.length;
  await client.transaction(async (transaction) => {
    const [a, b] = [await transaction.get("a"), await transaction.get("b")];
    transaction.put("c", `${a}${b}`);
  });
  expect(store.commands.slice(before, before + 5)).toEqual(["WATCH a", "GET a", "SHERD.FORWARD", "WATCH b", "GET b"]);
  expect(store.values.get("c")).toBe("12");
});

test("a call on two slots that keeps failing does not hold up the calls on one", async () => {
  const [client, store] = await start();
  store.fault = (args) => (args.at(-1) === "EXEC" ? "-CLUSTERDOWN another shard has no leader\r\n" : undefined);
  const stop = new AbortController();
  const two = client.transaction(
    (transaction) => {
      transaction.put("a", "1");
      transaction.put("b", "1");
    },
    { signal: stop.signal },
  );
  await expect.poll(() => store.commands.filter((command) => command.endsWith("EXEC")).length).toBeGreaterThan(1);
  await client.put("a", "alone");
  stop.abort();
  await expect(two).rejects.toThrow(/aborted/);
});

test("keys in two slots are rejected if the server has no coordinator, and errors of the body propagate", async () => {
  const [client, store] = await start();
  store.fault = (args) =>
    args.at(-1) === "EXEC" ? "-CROSSSLOT Keys in request don't hash to the same slot\r\n" : undefined;
  const two = client.transaction((transaction) => {
    transaction.put("a", "1");
    transaction.put("b", "1");
  });
  await expect(two).rejects.toThrow(RangeError);
  await expect(two).rejects.toThrow(/hash tag/);
  await expect(client.transaction(() => Promise.reject(new Error("mine")))).rejects.toThrow("mine");
  expect(store.values.size).toBe(0);
});

test("a transaction that waits for a connection ends at its deadline", async () => {
  const [client, store] = await start();
  let go: () => void = () => {};
  const signal = new Promise<void>((resolve) => {
    go = resolve;
  });
  const others = Array.from({ length: POOL_CONNECTIONS_MAX }, () =>
    client.transaction(async (transaction) => {
      await transaction.get("n");
      await signal;
    }),
  );
  await expect
    .poll(() => store.commands.filter((command) => command === "GET n").length)
    .toBeGreaterThanOrEqual(others.length);
  const late = client.transaction((transaction) => transaction.get("n"), { timeoutMs: 50 });
  await expect(late).rejects.toBeInstanceOf(Timeout);
  go();
  await Promise.all(others);
  expect(await client.transaction((transaction) => transaction.get("n"))).toBeNull();
});

test("a body that outlives its deadline does not leak a connection", async () => {
  const [client] = await start();
  let go: () => void = () => {};
  const signal = new Promise<void>((resolve) => {
    go = resolve;
  });
  const slow = Array.from({ length: POOL_CONNECTIONS_MAX }, () =>
    client.transaction((transaction) => signal.then(() => transaction.get("n")), { timeoutMs: 10 }),
  );
  await Promise.all(slow.map((one) => expect(one).rejects.toBeInstanceOf(Timeout)));
  go();
  expect(await client.transaction((transaction) => transaction.get("n"))).toBeNull();
});

test("close waits for a running transaction, and destroy fails it", async () => {
  const [client, store] = await start();
  const add = (): Promise<void> =>
    client.transaction(async (transaction) => {
      transaction.put("n", String(Number(await transaction.get("n")) + 1));
    });
  const before = add();
  const closed = client.close();
  await expect(add()).rejects.toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
  await Promise.all([before, closed]);
  expect(store.values.get("n")).toBe("1");

  const [other, slow] = await start();
  slow.fault = ([name]) => (name === "WATCH" ? "silent" : undefined);
  const never = other.transaction((transaction) => transaction.get("n"));
  await expect.poll(() => slow.commands).toContain("WATCH n");
  other.destroy();
  await expect(never).rejects.toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
});

test.each([
  ["*2\r\n:1\r\n-ERR no integer\r\n", true],
  ["*2\r\n-ERR no integer\r\n-ERR no integer\r\n", false],
])(
  "when a command of a transaction fails, the error says whether another took effect: %j",
  async (reply, mayHaveHappened) => {
    const [client, store] = await start();
    atExec(store, reply);
    const failed = client.transaction((transaction) => {
      transaction.increment("{a}1");
      transaction.increment("{a}2");
    });
    await expect(failed).rejects.toMatchObject({ name: "Refused", mayHaveHappened });
  },
);

test("a commit is retried if a restarted node discards it because the ACL users were still loading", async () => {
  const [client, store] = await start();
  const faults = ["lost after", "-EXECABORT Transaction discarded because of: LOADING the node had not loaded\r\n"];
  store.fault = (args) => (args.at(-1) === "EXEC" ? faults.shift() : undefined);
  await client.transaction((transaction) => transaction.increment("n"));
  expect(store.values.get("n")).toBe("1");
});

test("if MULTI is denied and the writes run without it, the error says that they may have happened", async () => {
  const [client, store] = await start();
  store.fault = (args) => (/^(MULTI|EXEC)$/.test(args.at(-1) ?? "") ? "-NOPERM no transactions\r\n" : undefined);
  const denied = client.transaction((transaction) => transaction.increment("n"));
  await expect(denied).rejects.toMatchObject({ mayHaveHappened: true });
  expect(store.values.get("n")).toBe("1");
});

test("a read that fails during the commit does not repeat a transaction whose outcome is unknown", async () => {
  const [client, store] = await start();
  store.plain = true;
  await client.put("n", "0");
  store.fault = ([name]) => (name === "CLUSTER" ? undefined : name === "EXEC" ? "lost before" : "silent");
  let runs = 0;
  const unknown = client.transaction(
    (transaction) => {
      runs += 1;
      transaction.get("n").catch(() => {});
      transaction.increment("n");
    },
    { timeoutMs: 1_000 },
  );
  await expect(unknown).rejects.toMatchObject({ name: "Indeterminate" });
  expect(runs).toBe(1);
});

test("a transaction with an infinite timeout does not time out", async () => {
  const [client] = await start();
  const body = (): Promise<string> => new Promise((resolve) => setTimeout(resolve, 10, "done"));
  expect(await client.transaction(body, { timeoutMs: Number.POSITIVE_INFINITY })).toBe("done");
});
