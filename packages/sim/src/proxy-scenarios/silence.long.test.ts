import { expect, test, vi } from "vitest";
import type { SimHost } from "../node/index.ts";
import { balancedSite, LaneScenario, TAGS } from "../testing/lane-scenario.ts";
import { type Line, ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

const script = (key: string): Line => ["EVAL_RO", "return 1", "1", key];
const copiesOf = ({ wires }: ProxiedSite, text: string): number =>
  wires.reduce((sum, { sent }) => sum + sent.split(text).length - 1, 0);

/** Blocks the node as a long command does, which its peers learn after 100 ms. */
function runLongCommand({ hosts, scenario }: ProxiedSite, node: SimHost, ms: number): void {
  node.process!.pause();
  scenario.runFor(100);
  const peers = hosts.filter((host) => host !== node);
  const spies = peers.map((host) => vi.spyOn(host.node!, "busyPeers", "get").mockReturnValue([node.info.id]));
  scenario.runFor(ms - 100);
  node.process!.resume();
  scenario.runFor(100);
  for (const spy of spies) spy.mockRestore();
}

test.each([[script("costly")], ["KEYS costly"]])("%j is sent once to a node that is busy with it", (line) => {
  const run = new ProxyScenario();
  const client = run.connect();
  client.ask("PING");
  client.send(line);
  runLongCommand(run.site, run.node, 2_500);
  expect([client.take(1)[0]![0] === "-", copiesOf(run.site, "costly")]).toEqual([false, 1]);
});

test.each([
  [2_500, false],
  [12_000, true],
])("a blocked client waits at a node that runs a long command of %i ms (it leaves: %s)", (ms, leaves) => {
  const run = new ProxyScenario();
  const client = run.connect();
  client.send("BLPOP jobs 0");
  run.runFor(200);
  runLongCommand(run.site, run.node, ms);
  expect(copiesOf(run.site, "SHERD.AWAIT") > 1).toBe(leaves);
  run.connect().ask("RPUSH jobs a");
  expect(client.take(1)).toEqual(["[jobs a]"]);
});

test("a costly read is hedged if its node hangs without having announced a long command", () => {
  const run = new ProxyScenario();
  const client = run.connect();
  client.ask("PING");
  run.site.scenario.transferLeader(run.site.scenario.others(run.node)[0]!);
  run.node.process!.pause();
  expect(run.timeOf(() => expect(client.ask(script("k"))).toEqual(["1"]))).toBeLessThan(400);
});

test("a costly read is sent once beside a write to another shard", () => {
  const run = new ProxyScenario(balancedSite(3), { routing: false, orderedPipelines: "no" });
  const client = run.connect();
  client.ask("INCR {a}", "INCR {b}");
  run.site.direct(run.node).ask("CLIENT PAUSE 1000 ALL");
  expect(client.ask("INCR {a}", "MULTI", "GET {b}costly", "EXEC")).toEqual(["2", "OK", "QUEUED", "[nil]"]);
  expect(copiesOf(run.site, "costly")).toBe(1);
});

test("a detour around one dead connection does not repeat a costly read that the node works on", () => {
  const run = new ProxyScenario(new ProxiedSite(1), { routing: false });
  const [client, unlucky] = [run.connect(), run.connect()];
  for (const each of [client, unlucky]) each.ask("INCR n");
  run.site.loseReply("INCR", () => unlucky.send("INCR n"));
  run.runFor(500);
  expect([unlucky.replies, run.proxy.counts.hedgesWon]).toEqual([["3"], 1]);
  run.site.direct(run.node).ask("CLIENT PAUSE 1000 ALL");
  expect([client.ask("KEYS costly"), copiesOf(run.site, "costly")]).toEqual([["[]"], 1]);
});

test.each([true, false])("a costly read stays on the lane of a busy leader (it is the home: %s)", (isHome) => {
  const run = new LaneScenario(balancedSite(3));
  const client = run.routed();
  const k = TAGS.find((tag) => (run.leaderOf(tag) === run.node) === isHome)!;
  run.openLanes(client, "MULTI", `GET ${k}`, "EXEC");
  client.send("MULTI", `GET ${k}costly`, "EXEC");
  runLongCommand(run.site, run.leaderOf(k), 450);
  expect([client.take(3).at(-1), run.wireWith("costly").isLane]).toEqual(["[nil]", true]);
  expect(copiesOf(run.site, "costly")).toBe(1);
});

test("a costly read on the lane of a leader that is cut off waits little longer than a write", () => {
  const run = new LaneScenario(balancedSite(1));
  const [reader, writer] = [run.routed(), run.routed()];
  run.openLanes(reader, "MULTI", "GET k", "EXEC");
  run.site.scenario.isolate(run.node);
  reader.send("MULTI", "GET k", "EXEC");
  expect(writer.ask("INCR n")).toEqual(["1"]);
  expect(run.timeOf(() => expect(reader.take(3).at(-1)).toBe("[nil]"))).toBeLessThan(150);
});

test("a costly read leaves a dead lane at once, which is then replaced", () => {
  const run = new LaneScenario(balancedSite(3));
  const client = run.routed();
  const read = ["MULTI", "GET {a}", "EXEC"];
  run.openLanes(client, ...read);
  const lane = run.site.loseReply("GET", () => client.send(...read));
  expect([lane.isLane, client.take(3, 300).at(-1)]).toEqual([true, "[nil]"]);
  run.runFor(7_000);
  expect(lane.isClosed).toBe(true);
  run.openLanes(client, ...read);
});

test("a lane that is always slow is not hedged again and again", () => {
  const run = new LaneScenario(balancedSite(3));
  const client = run.routed();
  const k = TAGS.find((tag) => run.leaderOf(tag) !== run.node)!;
  const { network } = run.site.scenario.cluster;
  const leader = run.leaderOf(k);
  // The delay grows in steps, so that no follower misses a heartbeat.
  for (let delayMs = 100; delayMs <= 400; delayMs += 100) {
    for (const { info } of run.site.scenario.others(leader)) network.slow(info.id, leader.info.id, delayMs, 1e9);
    run.runFor(200);
  }
  const ms = run.timeOf(() => {
    for (let count = 1; count <= 10; count += 1) expect(client.ask(`INCR ${k}`)).toEqual([`${count}`]);
  });
  expect(ms).toBeGreaterThan(3_500);
  expect(run.proxy.counts.laneFallbacks).toBe(1);
});

test("each node has one probe, although it is the home, a leader and a spare", () => {
  const run = new LaneScenario(balancedSite(3));
  const client = run.routed();
  run.site.loseReply("KEYS", () => client.send("KEYS none"));
  expect(client.take(1)).toEqual(["[]"]);
  const probes = run.site.wires.filter(({ sent, isClosed }) => sent.includes("SHERD.VIEW") && !isClosed);
  expect(probes.map(({ host }) => host.name).sort()).toEqual(["n1", "n2", "n3"]);
});

test.each([
  ["reset", false],
  ["dead", true],
])("after a %s probe the proxy keeps its node, and closes subscribers: %s", (fault, closesSubscribers) => {
  const run = new ProxyScenario();
  const { node } = run;
  const subscriber = run.connect();
  subscriber.ask("SUBSCRIBE c");
  const probe = run.site.wires.find(({ sent, isClosed }) => sent.includes("SHERD.VIEW") && !isClosed)!;
  if (fault === "reset") probe.break();
  else probe.isDeaf = true;
  run.runFor(1_400);
  expect([run.node.name, run.proxy.status.isReady, subscriber.isClosed]).toEqual([node.name, true, closesSubscribers]);
});
