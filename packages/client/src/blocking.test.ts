import { expect, onTestFinished, test, vi } from "vitest";
import { connect } from "./index.ts";
import { withoutBlock } from "./stream-reads.ts";
import { array, bulk, type FakeServer, NIL } from "./testing/fake-server.ts";
import { FakeStore, type FaultInjector } from "./testing/fake-store.ts";

const TABLE = "*1\r\n*6\r\n+blpop\r\n:-3\r\n*2\r\n+write\r\n+blocking\r\n:1\r\n:-2\r\n:1\r\n";
const BLPOP = ["BLPOP", "jobs", "0"];
const ATTEMPT = array(bulk("attempt"), bulk("jobs"), bulk("0"));
const ELEMENT = array(bulk("jobs"), bulk("x"));

type Script = Record<string, readonly (string | FaultInjector)[]>;

/** Starts nodes that answer each of the given commands with its replies or faults, in order. */
async function start(script: Script, nodes = 1) {
  const store = await FakeStore.start(nodes);
  const left = new Map(Object.entries(script).map(([name, steps]) => [name, [...steps]]));
  store.fault = (args, node) => {
    const step = args[0] === "COMMAND" ? TABLE : left.get(args[0] ?? "")?.shift();
    return typeof step === "function" ? step(args, node) : step;
  };
  const client = await connect({ addresses: store.addresses });
  onTestFinished(async () => {
    client.destroy();
    await store.stop();
  });
  const sent = (name: string): string[] => store.commands.filter((command) => command.startsWith(name));
  return { client, store, sent };
}

test("a pop whose reply is lost is repeated with the same number", async () => {
  const { client, sent } = await start({ "SHERD.AWAIT": [ATTEMPT], "SHERD.ONCE": ["lost before", ELEMENT] });
  expect(await client.command(BLPOP)).toEqual(["jobs", "x"]);
  const [first, second] = sent("SHERD.ONCE");
  expect([first, second]).toEqual([expect.stringMatching(/ BLPOP jobs 0$/), first]);
});

test("the next command takes over the connection of a wait that has ended, unless that was aborted", async () => {
  const { client, store } = await start({ "SHERD.AWAIT": [ATTEMPT, NIL, "silent", NIL], "SHERD.ONCE": [ELEMENT] });
  const node = store.nodes[0] as FakeServer;
  await client.command(BLPOP);
  const { accepted, open } = node;
  expect([await client.command(BLPOP), node.accepted]).toEqual([null, accepted]);
  await expect(client.command(BLPOP, { timeoutMs: 50 })).rejects.toMatchObject({ name: "Timeout" });
  expect([await client.command(BLPOP), node.accepted]).toEqual([null, accepted + 1]);
  await expect.poll(() => node.open).toBe(open - 1);
});

test("a wait goes on after failures and after an empty attempt, with the time that it has waited", async () => {
  const { client, sent } = await start({
    "SHERD.AWAIT": ["lost before", "-CLUSTERDOWN no leader\r\n", ATTEMPT, NIL],
    "SHERD.ONCE": [NIL],
  });
  expect(await client.command(BLPOP)).toBeNull();
  const waits = sent("SHERD.AWAIT").map((command) => command.split(" "));
  expect(waits.map((words) => words[2])).toEqual(["BLPOP", "BLPOP", "BLPOP", "RESUME"]);
  expect(Number(waits[3]?.[1])).toBeGreaterThanOrEqual(50);
});

test("a wait leaves a node that hangs for the new leader", async () => {
  const hang: FaultInjector = (_, hung) => {
    const { fault } = store;
    store.fault = (args, node) => (node === hung ? "silent" : fault(args, node));
    store.leader = 1;
    return "silent";
  };
  const { client, store } = await start({ "SHERD.AWAIT": [hang, ATTEMPT], "SHERD.ONCE": [ELEMENT] }, 2);
  expect(await client.command(BLPOP)).toEqual(["jobs", "x"]);
});

test("a wait returns to a leader that has failed once, if the other nodes are down", async () => {
  const { client, store } = await start({ "SHERD.AWAIT": ["lost before", NIL] }, 2);
  await store.nodes[1]?.stop();
  expect(await client.command(BLPOP, { timeoutMs: 10_000 })).toBeNull();
});

test("a wait fails with an error reply, or after 15 s in which no node has accepted it", async () => {
  const refuseLater = (): string => {
    const nowMs = performance.now() + 4_000;
    clock.mockImplementation(() => nowMs);
    return "-CLUSTERDOWN no leader\r\n";
  };
  const { client, sent } = await start({ "SHERD.AWAIT": ["-NOPERM no\r\n", ...Array(9).fill(refuseLater)] });
  const clock = vi.spyOn(performance, "now");
  onTestFinished(() => clock.mockRestore());
  await expect(client.command(BLPOP)).rejects.toMatchObject({ name: "Denied" });
  await expect(client.command(BLPOP)).rejects.toMatchObject({ name: "Unavailable", mayHaveHappened: false });
  expect(sent("SHERD.AWAIT")).toHaveLength(1 + 5);
});

test("a timeout, a signal and close end a wait, which has taken nothing", async () => {
  const { client, sent } = await start({ "SHERD.AWAIT": ["silent", "silent", "silent"] });
  const controller = new AbortController();
  const errors = [{}, { signal: controller.signal }].map((options) => client.command(BLPOP, options).catch((e) => e));
  await expect.poll(() => sent("SHERD.AWAIT")).toHaveLength(2);
  const late = client.command(BLPOP, { timeoutMs: 50 });
  await expect(late).rejects.toMatchObject({ name: "Timeout", mayHaveHappened: false });
  controller.abort();
  expect(await errors[1]).toMatchObject({ name: "AbortError", mayHaveHappened: false });
  await client.close();
  expect(await errors[0]).toMatchObject({ code: "SHERD_CLIENT_CLOSED", mayHaveHappened: false });
});

test.each([
  ["an element", ELEMENT, ["jobs", "x"]],
  ["nothing", NIL, expect.objectContaining({ name: "AbortError", mayHaveHappened: false })],
])("a signal and close wait for a pop in flight, which finds %s", async (_name, reply, expected) => {
  const controller = new AbortController();
  const interrupt = (): string => {
    controller.abort();
    void client.close();
    return "lost before";
  };
  const { client } = await start({ "SHERD.AWAIT": [ATTEMPT], "SHERD.ONCE": [interrupt, reply] });
  expect(await client.command(BLPOP, { signal: controller.signal }).catch((error: unknown) => error)).toEqual(expected);
});

test("a signal ends a pop that has not been sent", async () => {
  const controller = new AbortController();
  const interrupt = (): string => {
    controller.abort();
    return "silent";
  };
  const { client } = await start({ "SHERD.AWAIT": [ATTEMPT], "SHERD.OPEN": [interrupt] });
  const aborted = client.command(BLPOP, { signal: controller.signal });
  await expect(aborted).rejects.toMatchObject({ name: "AbortError", mayHaveHappened: false });
});

test.each<[string, Script]>([
  ["SHERD.AWAIT", {}],
  ["a session", { "SHERD.AWAIT": [ATTEMPT], "SHERD.OPEN": ["-NOPERM no\r\n"] }],
])("without %s, the command itself is sent, and is not retried", async (_name, script) => {
  const { client, sent } = await start({ ...script, BLPOP: [ELEMENT, "lost before", "silent"] });
  expect(await client.command(["BLPOP", "jobs", "{jobs}", "0"])).toEqual(["jobs", "x"]);
  await expect(client.command(BLPOP)).rejects.toMatchObject({ name: "Indeterminate" });
  const late = client.command(BLPOP, { timeoutMs: 50 });
  await expect(late).rejects.toMatchObject({ name: "Timeout", mayHaveHappened: true });
  expect([sent("SHERD.AWAIT").length, sent("BLPOP")[0]]).toEqual([1, "BLPOP jobs {jobs} 0"]);
});

test.each([
  ["XREAD COUNT 1 block 5 STREAMS s 0", "XREAD COUNT 1 STREAMS s 0"],
  ["XREAD BLOCK 5 BLOCK 6 STREAMS block 0", "XREAD STREAMS block 0"],
  ["XREADGROUP GROUP streams block NOACK BLOCK 0 STREAMS s >", "XREADGROUP GROUP streams block NOACK STREAMS s >"],
  ["XREADGROUP GROUP g block STREAMS s block > >", undefined],
])("BLOCK is found only among the options of %s", (line, expected) => {
  expect(withoutBlock(line.split(" "))?.join(" ")).toBe(expected);
});
