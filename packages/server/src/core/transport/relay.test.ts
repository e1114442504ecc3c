import { expect, test } from "vitest";
import { ByteWriter, crc32, directoryId, nodeId, TICK_MS } from "../base/index.ts";
import { MalformedPeerBytes, writePreamble } from "./codec.ts";
import { beginFrame, endFrame } from "./frames.ts";
import { RELAY_BUFFER_BYTES_MAX } from "./relay.ts";
import { type RelayRequest, type Routes, readRoutes, writeRelayRequest, writeRoutes } from "./relay-codec.ts";
import { dialThroughRelay } from "./relayed-connection.ts";
import { hex, type TestNode } from "./testing/cluster.ts";
import { bytes, expectAllUp, startAll, type Three, texts, three } from "./testing/three.ts";

const healthOf = (from: TestNode, to: TestNode) => from.peers?.healthOf(to.id);

/** The nodes `a` and `b` have lost their direct path. */
function separated(nodes: Three = three()): Three {
  const { cluster, a, b } = nodes;
  startAll(cluster.nodes);
  cluster.pass(2_000);
  cluster.world.separate(a.at, b.at);
  cluster.pass(7_000);
  a.events.length = 0;
  return nodes;
}

test.each([
  { pieceBytesMax: 65_536, bufferBytes: 262_144 },
  { pieceBytesMax: 3, bufferBytes: 0 },
])("a broken link goes through a third node, and returns to its direct path: %o", (network) => {
  const nodes = three();
  Object.assign(nodes.cluster.world, network);
  const { cluster, a, b, c, all } = separated(nodes);
  expectAllUp(all);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    expect(healthOf(from, to)).toMatchObject({ state: "relayed", relay: c.id });
    from.send(to, bytes("hello"));
    from.flush();
  }
  cluster.pass(70_000);
  expect([texts(a), texts(b), texts(c), a.events]).toEqual([["b: hello"], ["a: hello"], [], []]);
  cluster.world.rejoin();
  cluster.pass(3_000);
  expect(healthOf(a, b)?.state).toBe("relayed");
  cluster.pass(7_000);
  for (const health of [healthOf(a, b), healthOf(b, a)])
    expect(health).toEqual({ state: "direct", relay: undefined, roundTripMs: 0, breaks: 1, isUnstable: false });
});

test("a flapping link stays relayed after its second break", () => {
  const { cluster, a, b } = separated();
  for (let flaps = 0; flaps < 4; flaps += 1) {
    cluster.world.rejoin();
    cluster.pass(10_000);
    cluster.world.separate(a.at, b.at);
    cluster.pass(10_000);
  }
  expect(healthOf(a, b)).toMatchObject({ state: "relayed", breaks: 2, isUnstable: true });
});

test("the exit of a relayed peer is noticed within a tick, and its restart is no break", () => {
  const { cluster, a, b, all } = separated();
  b.kill();
  cluster.pass(TICK_MS);
  expect(a.events).toEqual(["down b", "gone b"]);
  b.start(all.map((node) => node.planned()));
  cluster.pass(4_000);
  expect(healthOf(a, b)).toMatchObject({ state: "relayed", breaks: 1 });
});

test("another node replaces a relay that exits, and the peer is not taken for dead", () => {
  const nodes = three();
  nodes.cluster.node("d", "hostD:1");
  const { cluster, a, b } = separated(nodes);
  cluster.nodes.find(({ id }) => id === healthOf(a, b)?.relay)?.kill();
  cluster.pass(2_000);
  expect(a.events.filter((event) => event.endsWith(" b"))).toEqual(["down b", "up b"]);
});

test("a relay passes backpressure on instead of buffering", () => {
  const { cluster, a, b } = separated();
  const sent = Array.from({ length: 64 }, (_, at) => new Uint8Array(RELAY_BUFFER_BYTES_MAX / 2).fill(at));
  cluster.world.stall(b.at);
  for (const message of sent) {
    a.send(b, message);
    a.flush();
    cluster.world.run();
  }
  expect(a.peers?.queuedBytes(b.id)).toBeGreaterThan(27 * RELAY_BUFFER_BYTES_MAX);
  cluster.world.unstall(b.at);
  cluster.world.run();
  expect(b.messages.map((message) => crc32(message.bytes))).toEqual(sent.map((message) => crc32(message)));
});

test("a link of which only one stream works carries no messages", () => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(2_000);
  cluster.world.closePort(a.at);
  for (const other of [b, c]) cluster.world.reset(other.at, a.at);
  cluster.pass(2_000);
  a.send(b, bytes("heartbeat"));
  b.send(a, bytes("response"));
  for (const node of all) node.flush();
  cluster.world.run();
  expect([a.isUp(b), texts(a), texts(b)]).toEqual([false, [], []]);
});

test.each<[string, Partial<RelayRequest>, string[]]>([
  ["a dialer that is no member", { from: nodeId(hex("x")) }, ["failed"]],
  ["a dialer with another directory", { directory: directoryId(hex("x")) }, ["failed"]],
  ["a target that is no member", { to: nodeId(hex("x")) }, ["failed"]],
  ["a second hop", {}, ["open", "ended"]],
])("a relay refuses %s", (_, change, expected) => {
  const { cluster, a, b, c, all } = three();
  startAll(all);
  cluster.pass(100);
  const env = { checksum: crc32 };
  const request = { from: a.id, directory: a.directory, to: b.id, ...change };
  const events: string[] = [];
  const connection = dialThroughRelay(env, cluster.world.bind("hostX", 1), { host: "hostC", port: 1 }, request, {
    onOpen() {
      events.push("open");
      const out = new ByteWriter();
      writePreamble(out);
      const start = beginFrame(out);
      writeRelayRequest(out, { ...request, to: c.id });
      endFrame(out, start, env);
      connection.write(out.view());
    },
    onData: () => events.push("data"),
    onDrain: () => {},
    onClose: (reason) => events.push(reason),
  });
  cluster.world.run();
  expect(events).toEqual(expected);
  expectAllUp(all);
});

test("routes have the documented bytes, and every truncation is malformed", () => {
  const id = (digit: string) => nodeId(digit.repeat(40));
  const routes: Routes = new Map().set(id("a"), "unreachable").set(id("b"), "exited").set(id("c"), id("d"));
  const out = new ByteWriter();
  writeRoutes(out, routes);
  expect(Buffer.from(out.view()).toString("hex")).toBe(`0a0300${id("a")}00${id("b")}01${id("c")}03${id("d")}`);
  const body = out.view(1);
  expect(readRoutes(body)).toEqual(routes);
  for (const length of body.keys()) expect(() => readRoutes(body.subarray(0, length))).toThrow(MalformedPeerBytes);
});
