import { expect, onTestFinished, test } from "vitest";
import { commandArgs } from "./command-arguments.ts";
import { type Client, connect } from "./index.ts";
import { array, bulk, integer } from "./testing/fake-server.ts";
import { FakeStore } from "./testing/fake-store.ts";

const COMMAND_TABLE = "*1\r\n*6\r\n+zunionstore\r\n:-4\r\n*2\r\n+write\r\n+movablekeys\r\n:1\r\n:1\r\n:1\r\n";

test("ZUNIONSTORE leaves the connection that keeps the order only if its keys are in several slots", async () => {
  const store = await FakeStore.start();
  store.fault = (args) => (args[0] === "COMMAND" ? COMMAND_TABLE : args.includes("ZUNIONSTORE") ? ":0\r\n" : undefined);
  const client = await connect({ addresses: store.addresses });
  onTestFinished(async () => {
    client.destroy();
    await store.stop();
  });
  const forwardingConnections = (): number => store.commands.filter((command) => command === "SHERD.FORWARD").length;
  await client.command(["ZUNIONSTORE", "{a}0", "2", "{a}1", "{a}2", "WEIGHTS", "1", "2"]);
  const before = forwardingConnections();
  await client.command(["ZUNIONSTORE", "{a}0", "2", "{a}1", "b"]);
  expect(forwardingConnections()).toBe(before + 1);
});

test("a script is sent without asking the server for its keys", async () => {
  const search = ["index", "index", "2", "keynum", "keynumidx", "0", "firstkey", "1", "keystep", "1"].map(bulk);
  const [flags, none] = [array(bulk("movablekeys")), integer(0)];
  const entry = array(bulk("eval"), integer(-3), flags, none, none, none, array(), array(), array(array(...search)));
  const [client, store] = await start();
  store.fault = (args) => (args[0] === "COMMAND" ? array(entry) : args.includes("EVAL") ? integer(7) : undefined);
  expect(await client.command(["EVAL", "return 7", 1, "key"])).toBe(7);
  expect(store.commands.filter((command) => command.startsWith("COMMAND"))).toEqual(["COMMAND"]);
  expect(store.commands.at(-1)).toMatch(/^SHERD.ONCE .+ EVAL return 7 1 key$/);
});

const BLPOP_TABLE = "*1\r\n*6\r\n+blpop\r\n:-3\r\n*2\r\n+write\r\n+blocking\r\n:1\r\n:-2\r\n:1\r\n";

/** Starts a node that answers BLPOP and FLUSHALL with `faults`, in order. */
async function start(...faults: string[]): Promise<[Client, FakeStore]> {
  const store = await FakeStore.start();
  store.fault = ([name = ""]) =>
    name === "COMMAND" ? BLPOP_TABLE : /BLPOP|FLUSHALL/.test(name) ? faults.shift() : undefined;
  const client = await connect({ addresses: store.addresses });
  onTestFinished(async () => {
    client.destroy();
    await store.stop();
  });
  return [client, store];
}

test.each([[["BLPOP", "jobs", "0"]], [["FLUSHALL"]]])("the reply INDETERMINATE to %j is reported", async (args) => {
  const [client] = await start("-INDETERMINATE nobody knows\r\n");
  await expect(client.command(args)).rejects.toMatchObject({ name: "Indeterminate", mayHaveHappened: true });
});

test("a write without keys may have happened if its second attempt times out", async () => {
  const [client] = await start("-CLUSTERDOWN no leader\r\n", "silent");
  await expect(client.command(["FLUSHALL"], { timeoutMs: 400 })).rejects.toMatchObject({ mayHaveHappened: true });
});

test("a command without keys is not sent if its signal is already aborted", async () => {
  const [client, store] = await start("+OK\r\n");
  const aborted = client.command(["FLUSHALL"], { signal: AbortSignal.abort() });
  await expect(aborted).rejects.toMatchObject({ name: "AbortError", mayHaveHappened: false });
  await expect(client.command(["PING"])).rejects.toThrow(/unknown command/);
  expect(store.commands).not.toContain("FLUSHALL");
});

test("the timeout and the signal of a command apply while the client waits for COMMAND", async () => {
  const [client, store] = await start();
  store.fault = ([name]) => (name === "COMMAND" ? "silent" : undefined);
  const controller = new AbortController();
  const aborted = client.command(["FLUSHALL"], { signal: controller.signal });
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ name: "AbortError", mayHaveHappened: false });
  const late = client.command(["FLUSHALL"], { timeoutMs: 20 });
  await expect(late).rejects.toMatchObject({ name: "Timeout", mayHaveHappened: false });
});

test("numbers and bigints are sent as decimal text", async () => {
  const [client, store] = await start("+OK\r\n");
  await client.command(["FLUSHALL", 0, -0, -1.5, Number.MAX_SAFE_INTEGER, 2n ** 63n - 1n, [104, 105] as never]);
  expect(store.commands).toContain("FLUSHALL 0 0 -1.5 9007199254740991 9223372036854775807 hi");
});

test.each<[unknown]>([
  [Number.NaN],
  [-Infinity],
  [2 ** 53],
  [true],
  [null],
  [undefined],
  [new Date(0)],
  [[1, 300]],
  [Float32Array.of(0.5)],
])("the argument %o is refused before anything is sent", async (arg) => {
  const [client, store] = await start();
  await expect(client.command(["BLPOP", "jobs", arg as never])).rejects.toThrow(/^Argument 2 of BLPOP /);
  expect(store.commands).toEqual([]);
});

test("a strict client refuses a plain array as an argument, and any client a command that is no array", () => {
  expect(() => commandArgs(["RPUSH", "list", [1, 2] as never], true)).toThrow("Spread or encode it");
  expect(() => commandArgs("PING" as never, false)).toThrow("as one array");
});
