import { expect, test } from "vitest";
import { type Line, ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start(shards = 1) {
  const run = new ProxyScenario(new ProxiedSite(shards));
  return { run, site: run.site, worker: run.connect(), producer: run.connect() };
}

test.each([
  ["BRPOP jobs 0", "LPUSH jobs a b", "[jobs a]", "LLEN jobs"],
  ["BLMOVE jobs taken RIGHT LEFT 0", "LPUSH jobs a b", "a", "LLEN jobs"],
  ["BLMPOP 0 2 none jobs RIGHT", "LPUSH jobs a b", "[jobs [a]]", "LLEN jobs"],
  ["BZPOPMIN none jobs 0", "ZADD jobs 1 a 2 b", "[jobs a 1]", "ZCARD jobs"],
])("%s keeps an element whose reply dies with the node", (pop, push, reply, count) => {
  const { run, site, worker, producer } = start(3);
  worker.send(pop);
  run.runFor(200);
  site.loseReply(`\r\n${pop.split(" ")[0]!.toLowerCase()}\r\n`, () => producer.send(push));
  producer.take(1);
  expect(producer.ask(count)).toEqual(["1"]);
  run.killNode();
  expect(worker.take(1)).toEqual([reply]);
  expect(producer.ask(count)).toEqual(["1"]);
});

test("a consumer of a group gets the entry that was delivered to it", () => {
  const { run, site, worker, producer } = start();
  producer.ask("XGROUP CREATE s g $ MKSTREAM");
  worker.send("XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
  run.runFor(200);
  site.loseReply("xreadgroup", () => producer.send("XADD s 1-1 f v"));
  run.killNode();
  expect(worker.take(1)).toEqual(["[[s [[1-1 [f v]]]]]"]);
});

test("`$` keeps its meaning when the node is lost", () => {
  const { run, site, worker, producer } = start();
  producer.ask("XADD s 1-1 f old");
  worker.send("XREAD BLOCK 0 STREAMS s $");
  run.runFor(200);
  const wire = site.wires.findLast(({ sent }) => sent.includes("AWAIT"))!;
  wire.isDeaf = true;
  producer.ask("XADD s 2-1 f new");
  run.killNode();
  expect(worker.take(1)).toEqual(["[[s [[2-1 [f new]]]]]"]);
});

test("a blocked client keeps its deadline and its place in the queue", () => {
  const { run, site, worker, producer } = start();
  for (const { clocks } of site.hosts) clocks.isExact = true;
  const [later, impatient] = [run.connect(), run.connect()];
  const fromMs = site.world.nowMs;
  worker.send("BLPOP jobs 0");
  impatient.send("BLPOP other 5");
  run.runFor(500);
  const wire = site.wires.find(({ sent }) => sent.includes("jobs"))!;
  later.send("BLPOP jobs 0");
  run.runFor(500);
  wire.break();
  site.wires.find(({ sent }) => sent.includes("other"))!.break();
  run.runFor(500);
  producer.ask("RPUSH jobs first second");
  expect([worker.take(1), later.take(1)]).toEqual([["[jobs first]"], ["[jobs second]"]]);
  expect(impatient.take(1)).toEqual(["nil"]);
  expect(site.world.nowMs - fromMs).toBeGreaterThanOrEqual(5_000);
  expect(site.world.nowMs - fromMs).toBeLessThan(5_200);
});

test("an idle worker writes nothing", () => {
  const { site, worker } = start();
  expect(worker.ask("BRPOP jobs 0.2", "BRPOP jobs 0.2")).toEqual(["nil", "nil"]);
  expect(site.wires.some(({ sent }) => sent.includes("SHERD.ONCE"))).toBe(false);
});

test("workers on the keys of several shards do not wait for each other's offers", () => {
  const { run, site, producer } = start(3);
  const workers = Array.from({ length: 5 }, () => run.connect());
  for (const worker of workers) worker.send("BRPOP q1 q2 q3 q4 q5 0");
  run.runFor(200);
  const fromMs = site.world.nowMs;
  producer.ask("LPUSH q5 a b c d e");
  expect(workers.flatMap((worker) => worker.take(1)).sort()).toEqual(
    ["a", "b", "c", "d", "e"].map((job) => `[q5 ${job}]`),
  );
  expect(site.world.nowMs - fromMs).toBeLessThan(500);
});

test("a pop in doubt is not repeated for a client that has gone", () => {
  const { run, site, worker, producer } = start();
  producer.ask("RPUSH jobs a");
  let zombie: (typeof site.wires)[number] | undefined;
  site.before("SHERD.ONCE", (wire) => {
    wire.delayed = [];
    zombie = wire;
  });
  worker.send("BLPOP jobs 0");
  run.runFor(100);
  worker.events!.onClose();
  zombie!.break();
  run.runFor(2_000);
  zombie!.deliver();
  run.runFor(500);
  expect(producer.ask("LLEN jobs")).toEqual(["1"]);
});

test("a blocked client that disconnects takes nothing, and its later commands do not run", () => {
  const { run, worker, producer } = start();
  worker.send("BLPOP jobs 0", "SET guarded 1");
  run.runFor(200);
  worker.events!.onEnd();
  producer.ask("RPUSH jobs a");
  run.runFor(500);
  expect([worker.replies, worker.isClosed, producer.ask("LLEN jobs", "GET guarded")]).toEqual([[], true, ["1", "nil"]]);
});

test.each<[Line[], string[]]>([
  [
    ["RPUSH q a", "BLPOP q 1"],
    ["1", "[q a]"],
  ],
  [
    ["BRPOP jobs 0", "BLMOVE jobs taken LEFT LEFT 0"],
    ["[jobs b]", "a"],
  ],
  [["BZPOPMIN ranks 0"], ["[ranks a 1]"]],
  [["XREAD BLOCK 0 STREAMS s 0"], ["[[s [[1-1 [f v]]]]]"]],
  [["XREAD BLOCK 0 STREAMS none s $ 0"], ["[[s [[1-1 [f v]]]]]"]],
  [["XREADGROUP GROUP g c BLOCK 0 STREAMS s >"], ["[[s [[1-1 [f v]]]]]"]],
])("a client that closes its side behind %j gets what is there, and its pipeline goes on", (lines, replies) => {
  const { run, site, producer } = start(3);
  // The close arrives during the handshake, the wait and the attempt.
  for (const closeMs of [undefined, 0, 0.5, 1, 2, 4]) {
    producer.ask("FLUSHALL", "RPUSH jobs a b", "ZADD ranks 1 a", "XADD s 1-1 f v", "XGROUP CREATE s g 0");
    const client = closeMs === undefined ? site.direct() : run.connect();
    client.send(...lines, "INCR after");
    run.runFor(closeMs ?? 0);
    client.events!.onEnd();
    site.waitUntil("the close", () => client.isClosed);
    expect([closeMs, ...client.replies]).toEqual([closeMs, ...replies, "1"]);
  }
});

test("a client that closes its side behind a pop that would block gets no more, as in Redis", () => {
  const { run, worker, producer } = start();
  worker.send("SET before 1", "BLPOP jobs 0", "SET after 1");
  worker.events!.onEnd();
  run.runFor(200);
  expect([worker.replies, worker.isClosed]).toEqual([["OK"], true]);
  expect(producer.ask("RPUSH jobs a", "LLEN jobs", "GET after")).toEqual(["1", "1", "nil"]);
});

test("a pop behind a write that has timed out takes nothing", () => {
  const { run, site, worker, producer } = start();
  producer.ask("RPUSH jobs a");
  const wire = site.delayRequest("slow", () => worker.send("SET k slow", "BLPOP jobs 0"));
  run.runFor(240);
  worker.events!.onEnd();
  wire.deliver();
  run.runFor(500);
  expect(producer.ask("LLEN jobs")).toEqual(["1"]);
});

test("a client that disconnects during WAIT is freed", () => {
  const { run, worker } = start();
  worker.send("SET k 1", "WAIT 9 0");
  run.runFor(200);
  worker.events!.onClose();
  expect(run.proxy.status.clients).toBe(1);
});

test.each([["BLOCK 1000 STREAMS a b c $ 0 0"], ["BLOCK 1 STREAMS a b $ 0"], ["BLOCK 50 STREAMS a b $ bad"]])(
  "XREAD %s reads the streams beside `$`",
  (options) => {
    const { site, worker, producer } = start();
    producer.ask("XADD b 1-1 f v", "XADD c 1-1 f v");
    expect(worker.ask(`XREAD ${options}`)).toEqual(site.direct().ask(`XREAD ${options}`));
  },
);

test("CLIENT UNBLOCK and a lost permission end the wait", () => {
  const { run, worker, producer } = start();
  const [id] = worker.ask("CLIENT ID");
  worker.send("BLPOP jobs 0", "BLPOP jobs 0");
  run.runFor(200);
  producer.ask(`CLIENT UNBLOCK ${id} ERROR`);
  expect(worker.take(1)[0]).toMatch(/^-UNBLOCKED/);
  run.runFor(200);
  producer.ask("ACL SETUSER default -blpop");
  expect(worker.take(1)[0]).toMatch(/^-NOPERM .*'blpop'/);
});

test("a shutdown delivers the replies in flight, starts no pop, and closes its sessions", () => {
  const { run, site, worker, producer } = start();
  const [blocked, admin] = [run.connect(), site.direct()];
  admin.ask("RPUSH jobs a b");
  blocked.send("BLPOP none 0");
  const wire = site.loseReply("SHERD.ONCE", () => worker.send("BLPOP jobs 0", "BLPOP jobs 0"));
  producer.send("INCR n", "HGETALL h", "INCR n");
  run.proxy.beginShutdown();
  wire.break();
  site.waitUntil("the end", () => run.proxy.isDrained, { msMax: 500 });
  expect([worker.replies, producer.replies, blocked.replies]).toEqual([["[jobs a]"], ["1", "[]", "2"], []]);
  expect([worker, producer, blocked, run.connect()].every(({ isClosed }) => isClosed)).toBe(true);
  expect(admin.ask("LRANGE jobs 0 -1")).toEqual(["[b]"]);
  expect(site.wires.at(-1)!.sent).toContain("CLOSESLOT");
});

test("a crowd of blocked clients reconnects a few at a time, and after a client that has work", () => {
  const { run, site, producer } = start();
  const crowd = Array.from({ length: 300 }, () => run.connect());
  for (const worker of crowd) worker.send("BLPOP jobs 0");
  producer.ask("PING");
  run.runFor(500);
  const { node } = run;
  const from = site.wires.length;
  node.process!.crash("process");
  site.waitUntil("another node", () => run.node !== node);
  const opened = () => site.wires.slice(from).filter(({ host, sent }) => host !== node && !sent.includes("VIEW"));
  producer.send("ECHO work");
  expect(opened().length).toBeLessThan(30);
  producer.take(1);
  expect(opened().length).toBeLessThan(100);
  producer.ask(["RPUSH", "jobs", ...crowd.map((_, at) => `${at}`)]);
  expect(new Set(crowd.flatMap((worker) => worker.take(1))).size).toBe(300);
});
