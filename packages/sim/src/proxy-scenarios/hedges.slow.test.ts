import { expect, test, vi } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start() {
  const run = new ProxyScenario(new ProxiedSite(1));
  const client = run.connect();
  client.ask("SELECT 1", "SET k v");
  const other = run.site.hosts.find((host) => host !== run.node)!;
  return { run, site: run.site, client, other, admin: run.site.direct(other) };
}

test.each([
  [[], ["INCR n"], ["1"]],
  [[], ["GET k", "HGETALL h"], ["v", "[]"]],
  [[], ["INCR n", "GET k", "INCR n"], ["1", "v", "2"]],
  [[], ["INCR k"], ["-ERR value is not an integer or out of range"]],
  [[], ["SELECT 2", "GET k"], ["OK", "nil"]],
  [
    ["MULTI", "INCR n"],
    ["INCR n", "EXEC"],
    ["QUEUED", "[1 2]"],
  ],
])("after %j, %j on a dead connection is answered through another node", (before, lines, replies) => {
  const { run, site, client } = start();
  if (before.length > 0) client.ask(...before);
  site.before(lines[0]!.split(" ")[0]!, (wire) => {
    wire.isDeaf = true;
  });
  expect(run.timeOf(() => expect(client.ask(...lines)).toEqual(replies))).toBeLessThan(400);
  expect(run.proxy.counts).toMatchObject({ hedges: 1, hedgesWon: 1, nodeChanges: 0 });
  run.runFor(4_000);
  client.ask("PING");
  expect(site.wires.filter(({ isClosed }) => !isClosed).map(({ host }) => host)).toEqual([run.node, run.node]);
});

test.each([
  ["WATCH k", "OK"],
  ["PUBLISH c m", "0"],
  ["BLPOP none 0.1", "nil"],
  ["WAIT 1 0", "2"],
  ["SLOWLOG RESET", "-INDETERMINATE"],
])("%s is not hedged, but has a deadline", (line, reply) => {
  const { run, site, client } = start();
  site.wires.at(-1)!.delayed = [];
  expect(run.timeOf(() => expect(client.ask(line)[0]!.split(" ")[0]).toBe(reply))).toBeLessThan(2_500);
  expect(run.proxy.counts).toMatchObject({ hedges: 0, timeouts: 1, nodeChanges: 0 });
});

test("a blocked client keeps its connection while it works, and gets its element when it does not", () => {
  const { run, site, client, admin } = start();
  client.send("BLPOP jobs 0");
  run.runFor(80_000);
  expect([run.proxy.counts.timeouts, run.proxy.status.pausedClients]).toEqual([0, 0]);
  site.wires.find(({ sent }) => sent.includes("AWAIT"))!.isDeaf = true;
  admin.ask("SELECT 1", "RPUSH jobs a");
  expect(client.take(1, 8_000)).toEqual(["[jobs a]"]);
});

test("a waiting client shows in the status, and a costly read that the node holds is sent once", () => {
  const { run, client, admin } = start();
  admin.ask("CLIENT PAUSE 5000 ALL");
  client.send("HGETALL h");
  run.runFor(1_000);
  expect(run.proxy.status.pausedClients).toBe(1);
  expect(run.proxy.status.longestWaitMs).toBeGreaterThan(950);
  expect(client.take(1)).toEqual(["[]"]);
  expect(run.proxy.counts).toMatchObject({ hedges: 0, timeouts: 0 });
});

test("a write that all nodes hold is hedged only once", () => {
  const { run, client, admin } = start();
  admin.ask("CLIENT PAUSE 5000 ALL");
  expect([client.ask("INCR n"), run.proxy.counts.hedges]).toEqual([["1"], 1]);
});

test("a short hang delays old and new clients only until their hedges, and closes no subscriber", () => {
  const { run, site, other } = start();
  site.scenario.transferLeader(other);
  const subscriber = run.connect();
  subscriber.ask("SUBSCRIBE c");
  const crowd = Array.from({ length: 150 }, () => run.connect());
  run.runFor(100);
  run.node.process!.pause();
  crowd.push(...Array.from({ length: 150 }, () => run.connect()));
  for (const client of crowd) client.send("INCR n");
  run.runFor(600);
  expect(new Set(crowd.flatMap(({ replies }) => replies.splice(0))).size).toBe(300);
  expect(run.timeOf(() => run.connect().ask("INCR n"))).toBeLessThan(50);
  run.node.process!.resume();
  run.runFor(3_000);
  expect([crowd[0]!.ask("GET n"), subscriber.isClosed, run.proxy.counts.nodeChanges]).toEqual([["301"], false, 0]);
});

test("the refusal of one attempt does not deny the effect of the other", () => {
  const { site, client } = start();
  const first = site.delayRequest("INCR", () => client.send("INCR n"));
  site.loseReply("INCR", () => {});
  first.inject("-OOM command not allowed\r\n");
  expect(client.take(1)[0]).toMatch(/^-INDETERMINATE/);
});

test("a hedge loses if its node refuses an earlier command of the transaction", () => {
  const { run, site, client } = start();
  client.ask("MULTI", "INCR earlier");
  const first = site.delayRequest("later", () => client.send("INCR later"));
  site.edit = (text) => text.replace("INCR\r\n$7\r\nearlier", "NONE\r\n$7\r\nearlier");
  run.runFor(400);
  first.deliver();
  site.edit = first.delayed = undefined;
  expect([client.take(1), client.ask("EXEC")]).toEqual([["QUEUED"], ["[1 1]"]]);
  expect([run.proxy.counts.hedges > 0, run.proxy.counts.hedgesWon]).toEqual([true, 0]);
});

test("a refused first attempt waits for its hedge, and two refusals are final", () => {
  const { run, site, client } = start();
  for (const reply of ["-OOM no", "1"]) {
    const first = site.delayRequest("INCR", () => client.send("INCR n"));
    const hedge = site.delayRequest("INCR", () => {});
    first.inject("-OOM no\r\n");
    run.runFor(50);
    if (reply === "1") hedge.deliver();
    else hedge.inject("-OOM no\r\n");
    expect(client.take(1)).toEqual([reply]);
  }
});

test("hedges that do not help use up their budget", () => {
  const { run, admin } = start();
  const crowd = Array.from({ length: 300 }, () => run.connect());
  run.runFor(100);
  admin.ask("CLIENT PAUSE 5000 WRITE");
  for (const [at, client] of crowd.entries()) client.send(`INCR n${at}`);
  run.runFor(4_900);
  expect(run.proxy.counts.hedges).toBeLessThanOrEqual(64 + 5 * 4);
  expect(new Set(crowd.flatMap((client) => client.take(1)))).toEqual(new Set(["1"]));
});

test("nothing is hedged while a slow node makes progress, and a large request not early", () => {
  const { run, site, client } = start();
  const crowd = Array.from({ length: 6 }, () => run.connect());
  const wires = crowd.map((each, at) => site.delayRequest("INCR", () => each.send(`INCR n${at}`)));
  for (const wire of wires) {
    run.runFor(200);
    wire.deliver();
  }
  run.runFor(500);
  site.delayRequest("ONCE", () => client.send(["SET", "big", "x".repeat(1_500_000)]));
  run.runFor(900);
  expect(run.proxy.counts.hedges).toBe(0);
  expect(client.take(1)).toEqual(["OK"]);
});

test("the proxy stays with a node that has announced a long command", () => {
  const { run, site } = start();
  const { node } = run;
  const spies = site.hosts.map((host) => vi.spyOn(host.node!, "busyPeers", "get").mockReturnValue([node.info.id]));
  node.process!.pause();
  run.runFor(5_000);
  expect(run.node).toBe(node);
  for (const spy of spies) spy.mockRestore();
  run.runFor(500);
  expect(run.node).not.toBe(node);
});

test("a blocked client does not wait for a move that is put off", () => {
  const { run, site, client } = start();
  const first = run.node;
  first.process!.pause();
  site.waitUntil("a move", () => run.node !== first);
  first.process!.resume();
  run.runFor(2_000);
  client.ask("SET k awake");
  client.send("BRPOP jobs 1");
  run.runFor(50);
  run.node.process!.pause();
  expect(run.timeOf(() => expect(client.take(1)).toEqual(["nil"]))).toBeLessThan(1_900);
});

test("each move raises the patience for a while, and the proxy does not return at once", () => {
  const { run, site } = start();
  const left: unknown[] = [];
  const secondsToMove = (): number => {
    const { node } = run;
    node.process!.pause();
    const ms = run.timeOf(() => site.waitUntil("a move", () => run.node !== node));
    expect(run.node).not.toBe(left.at(-1));
    left.push(node);
    node.process!.resume();
    run.runFor(2_000);
    return Math.round(ms / 1_000);
  };
  expect([secondsToMove(), secondsToMove(), secondsToMove()]).toEqual([1, 2, 4]);
  run.runFor(30_000);
  left.length = 0;
  expect(secondsToMove()).toBe(1);
});

test.each([
  ["WAIT 2 100", "1"],
  ["WAITAOF 1 2 100", "[1 1]"],
])("%s covers the writes of an earlier connection", (line, reply) => {
  const { site, client, other } = start();
  other.process!.pause();
  client.ask("SET k new");
  site.wires.at(-1)!.break();
  expect(client.ask(line)).toEqual([reply]);
});

test("a lane that is only slow turns no refusal into INDETERMINATE", () => {
  const run = new ProxyScenario();
  const { site, proxy } = run;
  const [first, second, admin] = [run.connect(), run.connect(), run.connect(), run.connect()];
  admin.ask("ACL SETUSER default -hset");
  for (let round = 0; round < 20; round += 1) first.ask("SET a 1");
  expect(proxy.counts.laneCommands).toBeGreaterThan(0);
  const wire = site.delayRequest("slow", () => first.send("SET slow 1"));
  second.send("INCR a", "HSET h a b", "GET a");
  run.runFor(2_000);
  expect([wire.sent.includes("HSET"), first.replies]).toEqual([true, ["OK"]]);
  wire.deliver();
  expect(second.take(3).map((reply) => reply.split(" ")[0])).toEqual(["2", "-NOPERM", "2"]);
});
