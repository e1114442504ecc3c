import { expect, test } from "vitest";
import { memoryBudget, utf8Bytes } from "../../base/index.ts";
import type { ServerInfo } from "../admin/index.ts";
import { DESTROYED_AT_ONCE_MAX } from "../connection/state/closing-sockets.ts";
import { CLIENTS_PER_ITERATION_MIN } from "../connection/state/index.ts";
import type { FakeClient, Shown } from "../connection/testing/fake-client.ts";
import { world } from "../connection/testing/world.ts";
import { BEHIND_OUTPUT_BYTES } from "./delivery-backlog.ts";
import { SUBSCRIBER_UNREAD_BYTES_MAX } from "./output-limits.ts";

const MIB = 1024 * 1024;

/** A node on which every reading of the clock takes a millisecond, so that an iteration serves only a few subscribers. */
function crowded(serverInfo: Partial<ServerInfo> = {}) {
  let clockMs = 0;
  const made = world({}, { uptimeMs: () => ++clockMs, ...serverInfo });
  const { node, connections, another } = made;
  node.clockMs = () => clockMs;
  const crowd = (count: number, ...commands: string[]): FakeClient[] =>
    Array.from({ length: count }, () => {
      const client = another();
      for (const command of commands) client.send(...command.split(" "));
      // Earlier clients may have used up the iteration's time for commands that need admission.
      while (client.connection.hasPendingCommands) node.iterate();
      client.take();
      client.writes = 0;
      return client;
    });
  const hear = (channel: string, message: string | Uint8Array, sharded = false): void =>
    node.hear({
      sharded,
      channel: utf8Bytes(channel),
      message: typeof message === "string" ? utf8Bytes(message) : message,
    });
  const settle = (): void => {
    do node.iterate();
    while (connections.pubsub.backlog.bytes > 0 || connections.scheduledCount > 0);
  };
  return { ...made, crowd, hear, settle };
}

/** Makes the clients read their output without parsing it. */
function discardOutput(clients: readonly FakeClient[]): void {
  for (const client of clients) client.write = () => true;
}

const served = (clients: readonly FakeClient[]): number => clients.filter(({ writes }) => writes > 0).length;

test.each([
  ["SUBSCRIBE c", ["message", "c"]],
  ["PSUBSCRIBE c*", ["pmessage", "c*", "c"]],
  ["SSUBSCRIBE c", ["smessage", "c"]],
])("after %s, a crowd gets a burst in time slices, with one write for each client", (command, head) => {
  const { node, crowd, hear, settle } = crowded();
  const [resp2, resp3] = [crowd(50, command), crowd(50, "HELLO 3", command)];
  const texts = Array.from({ length: 100 }, (_, n) => `*${n}`);
  for (const text of texts) hear("c", text, command.startsWith("SS"));
  node.iterate();
  expect(served([...resp2, ...resp3])).toBeGreaterThan(0);
  expect(served([...resp2, ...resp3])).toBeLessThan(20);
  settle();
  for (const it of resp2) expect([it.writes, it.take()]).toEqual([1, texts.map((text) => [...head, text])]);
  for (const it of resp3) expect([it.writes, it.take()]).toEqual([1, texts.map((text) => [">", ...head, text])]);
});

test("a crowd shares one buffer", () => {
  const { crowd, hear, settle } = crowded();
  const buffers = new Set<ArrayBufferLike>();
  for (const it of crowd(50, "SUBSCRIBE c")) it.write = ({ buffer }) => buffers.add(buffer).size > 0;
  for (let n = 0; n < 500; n += 1) hear("c", "message");
  settle();
  expect(buffers.size).toBe(1);
});

test("messages in the backlog precede the replies to later commands, and a later subscriber gets none", () => {
  const { client, crowd, settle } = crowded();
  const [pings, leaves, quits, resets, ends] = crowd(30, "SUBSCRIBE c") as [FakeClient, ...FakeClient[]];
  expect(client.ask("PUBLISH", "c", "old")).toBe(30);
  const [joins] = crowd(1);
  joins?.send("SUBSCRIBE", "c");
  pings.send("PING");
  leaves?.send("UNSUBSCRIBE");
  quits?.send("QUIT");
  resets?.send("RESET");
  ends?.connection.onEnd();
  expect(client.ask("PUBLISH", "c", "new")).toBe(27);
  settle();
  const [old, fresh] = ["old", "new"].map((text) => ["message", "c", text]);
  expect([pings, leaves, quits, resets, ends, joins].map((it) => it?.take())).toEqual([
    [old, ["pong", ""], fresh],
    [old, ["unsubscribe", "c", 0]],
    [old, "OK"],
    [old, "RESET"],
    [old],
    [["subscribe", "c", 1], fresh],
  ]);
});

test("a subscriber in a crowd gets the reply to its PUBLISH or EXEC before its own message", () => {
  const { crowd, settle } = crowded();
  const [it] = crowd(30, "HELLO 3", "SUBSCRIBE c") as [FakeClient];
  it.pipeline(["PUBLISH", "c", "1"], ["PING"], ["MULTI"], ["PUBLISH", "c", "2"], ["UNSUBSCRIBE"], ["EXEC"]);
  settle();
  const [first, second] = ["1", "2"].map((text) => [">", "message", "c", text]);
  const execReply = [30, [">", "unsubscribe", "c", 0]];
  expect(it.take()).toEqual([30, first, "PONG", "OK", "QUEUED", "QUEUED", execReply, second]);
});

test("a small channel does not wait for a crowd, unless its subscriber is in that crowd", () => {
  const { node, crowd, hear, settle } = crowded();
  crowd(100, "SUBSCRIBE all");
  const [[apart], [both]] = [crowd(1, "SUBSCRIBE a"), crowd(1, "SUBSCRIBE all b")];
  for (const channel of ["all", "a", "b", "all"]) hear(channel, "m");
  node.iterate();
  expect([apart?.take().length, both?.take().length]).toEqual([1, 0]);
  settle();
  expect(both?.take()).toEqual(["all", "b", "all"].map((channel) => ["message", channel, "m"]));
});

test.each([1, 2, 3])("each client sees the order of a server without a backlog (seed %i)", (seed) => {
  const { node, client, crowd, settle } = crowded();
  let state = seed;
  const below = (count: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % count;
  };
  const models = crowd(40).map((it) => ({ it, channels: new Set<string>(), expected: [] as Shown[] }));
  for (let step = 0; step < 3_000; step += 1) {
    const { it, channels, expected } = models[below(models.length)] as (typeof models)[number];
    const [channel, action] = [`c${below(4)}`, below(10)];
    if (action < 4) {
      // The channels c0 and c1 have crowds, and the others have few subscribers.
      const joins = below(10) < (channel < "c2" ? 8 : 2);
      it.send(joins ? "SUBSCRIBE" : "UNSUBSCRIBE", channel);
      while (it.connection.hasPendingCommands) node.iterate();
      if (joins) channels.add(channel);
      else channels.delete(channel);
      expected.push([joins ? "subscribe" : "unsubscribe", channel, channels.size]);
    } else if (action < 9) {
      const text = String(step).padEnd(below(50) === 0 ? 10_000 : 0);
      const receivers = models.filter((model) => model.channels.has(channel));
      expect(client.ask("PUBLISH", channel, text)).toBe(receivers.length);
      for (const model of receivers) model.expected.push(["message", channel, text]);
    } else node.iterate();
  }
  settle();
  for (const { it, expected } of models) expect(it.take()).toEqual(expected);
});

test("only publishers that add to the backlog wait while the node is behind, and each gets its turn", () => {
  const { node, client, connections, another, crowd, hear, settle } = crowded();
  discardOutput(crowd(200, "SUBSCRIBE c"));
  const fill = (): void => {
    for (let n = 0; n * 200 * MIB < BEHIND_OUTPUT_BYTES; n += 1) hear("c", new Uint8Array(MIB));
  };
  fill();
  const [plain, inExec] = [another(), another()];
  plain.send("PUBLISH", "c", "m");
  inExec.pipeline(["MULTI"], ["PUBLISH", "c", "m"], ["EXEC"]);
  expect([plain.take(), inExec.take()]).toEqual([[], ["OK", "QUEUED"]]);
  expect([client.ask("PUBLISH", "other", "m"), client.ask("SET", "k", "v")]).toEqual([0, "OK"]);
  fill();
  while (plain.connection.hasPendingCommands || inExec.connection.hasPendingCommands) node.iterate();
  expect([plain.take(), inExec.take()]).toEqual([[200], [[200]]]);
  expect(connections.pubsub.backlog.isBehind).toBe(true);
  settle();
});

test("a publisher keeps its turn while it waits for admission", () => {
  const { node, connections, another, crowd, hear } = crowded();
  discardOutput(crowd(20, "SUBSCRIBE c"));
  // With this pattern, PUBLISH needs admission. It does not get that at once, because a write waits for capacity.
  crowd(1, `PSUBSCRIBE ${"p".repeat(10_000)}`);
  const write = { client: "writer", runTimeSlice: () => true };
  const { writesBytesMax } = node.admission.limits;
  expect([1, 2].map(() => node.admission.beginWrite(write, writesBytesMax))).toEqual([true, false]);
  const fill = (): void => {
    while (connections.pubsub.backlog.bytes < 8 * MIB) hear("c", new Uint8Array(MIB));
  };
  fill();
  const [plain, inExec] = [another(), another()];
  plain.send("PUBLISH", "c", "m");
  inExec.pipeline(["MULTI"], ["PUBLISH", "c", "m"], ["EXEC"]);
  for (let n = 0; n < 40; n += 1) {
    node.iterate();
    fill();
  }
  expect([plain.take(), inExec.take()]).toEqual([[20], ["OK", "QUEUED", [20]]]);
});

test("a publisher never waits for full sockets, which are closed at the hard limit", () => {
  const { client, crowd, settle } = crowded();
  const [lazy, ...readers] = crowd(20, "SUBSCRIBE c") as [FakeClient, ...FakeClient[]];
  discardOutput(readers);
  lazy.write = ({ length }) => (lazy.pendingBytes += length) === 0;
  for (let n = 0; n < SUBSCRIBER_UNREAD_BYTES_MAX / MIB; n += 1) {
    expect(client.ask("PUBLISH", "c", new Uint8Array(MIB))).toBe(20);
    settle();
  }
  expect([lazy.destroyed, readers.some(({ destroyed }) => destroyed)]).toEqual([true, false]);
});

test("a subscriber is not closed for a large backlog that its PING takes at once", () => {
  const { crowd, hear, connections } = crowded();
  const [it] = crowd(20, "SUBSCRIBE c") as [FakeClient];
  it.write = ({ length }) => (it.pendingBytes += length) === 0;
  for (let n = 0; n < SUBSCRIBER_UNREAD_BYTES_MAX / MIB + 2; n += 1) hear("c", new Uint8Array(MIB));
  it.send("PING");
  expect([it.connection.unsentBytes > SUBSCRIBER_UNREAD_BYTES_MAX, it.destroyed]).toEqual([true, false]);
  for (const client of connections.all) client.kill();
});

test("a full backlog closes the crowd that is the most work, and keeps the other messages", () => {
  const budget = memoryBudget(384 * MIB);
  const { node, connections, crowd, hear, settle } = crowded({ budget });
  const [flooded, others] = [crowd(20, "SUBSCRIBE flood"), crowd(20, "SUBSCRIBE calm")];
  hear("calm", "m");
  for (let n = 0; n < budget.outputBytes / MIB; n += 1) {
    hear("flood", new Uint8Array(MIB));
    expect(connections.pubsub.backlog.bytes).toBeLessThan(budget.outputBytes / 2 + 2 * MIB);
  }
  settle();
  expect(flooded.every(({ destroyed }) => destroyed)).toBe(true);
  for (const it of others) expect(it.take()).toEqual([["message", "calm", "m"]]);
  expect(node.warnings).toMatchObject([{ key: "delivery backlog", closed: 20 }]);
});

test("a crowd in MONITOR gets its lines in time slices", () => {
  const { node, client, crowd, settle } = crowded();
  const monitors = crowd(100, "MONITOR");
  settle();
  client.pipeline(["ECHO", "a"], ["ECHO", "b"]);
  node.iterate();
  expect(served(monitors)).toBeLessThan(20);
  settle();
  for (const it of monitors) expect(it.take()).toEqual([expect.stringMatching(/"a"$/), expect.stringMatching(/"b"$/)]);
});

test("messages for many separate channels are written in time slices", () => {
  const { node, crowd, hear, settle } = crowded();
  const all = Array.from({ length: 500 }, (_, n) => crowd(1, `SUBSCRIBE c${n}`)[0] as FakeClient);
  for (const n of all.keys()) hear(`c${n}`, "m");
  node.iterate();
  expect(served(all)).toBeLessThan(2 * CLIENTS_PER_ITERATION_MIN);
  settle();
  expect(served(all)).toBe(all.length);
});

test("a crowd that is killed is gone at once, and its sockets are destroyed in time slices", () => {
  const { node, client, connections, crowd } = crowded();
  const all = crowd(300, "SUBSCRIBE c");
  const destroyed = (): number => all.filter((it) => it.destroyed).length;
  node.iterate();
  expect([client.ask("CLIENT", "KILL", "TYPE", "pubsub"), connections.size]).toEqual([300, 1]);
  expect(destroyed()).toBe(DESTROYED_AT_ONCE_MAX);
  for (let n = 0; n < all.length; n += 1) node.iterate();
  expect(destroyed()).toBe(all.length);
});
