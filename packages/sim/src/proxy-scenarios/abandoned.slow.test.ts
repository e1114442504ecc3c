import { keySlot } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { type Line, ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start(shards = 1, options = {}) {
  const run = new ProxyScenario(new ProxiedSite(shards), options);
  const [client, next] = [run.connect(), run.connect()];
  for (const each of [client, next]) each.ask("SET k first");
  return { run, site: run.site, client, next, admin: run.site.direct() };
}

const script = (value: string, key: string): Line => ["EVAL", `return redis.call('set', 'k', '${value}')`, "1", key];

test.each<[string, Line[], Line[]]>([
  ["a write", ["SET k old"], ["SET k new"]],
  ["a write behind a read", ["HGETALL old", "SET k old"], ["SET k new"]],
  ["a round on several shards", ["SET a old", "SET b old", "SET k old"], ["SET k new"]],
  ["a transaction", ["MULTI", "SET k old", "EXEC"], ["MULTI", "SET k new", "EXEC"]],
  ["a watched transaction", ["WATCH w", "MULTI", "SET k old", "EXEC"], ["SET k new"]],
  ["a script", [script("old", "k")], ["SET k new"]],
  ["a write before a script", ["SET k old"], [script("new", "k")]],
  ["a transaction that cannot be repeated", ["MULTI", "SET k old", "SLOWLOG RESET", "EXEC"], ["SET k new"]],
  ["FLUSHDB", ["ECHO old", "FLUSHDB"], ["SET k new"]],
])("%s that is abandoned does not undo a later write", (_name, abandoned, later) => {
  const { run, site, next } = start(3);
  for (const timeoutMs of [0, 50, 250, 1_000]) {
    const client = run.connect();
    const zombie = site.delayRequest("old", () => client.send(...abandoned));
    run.runFor(timeoutMs);
    client.events!.onEnd();
    expect(next.ask(...later).at(-1)).toMatch(/^\[?OK/);
    zombie.deliver();
    run.runFor(2_500);
    expect([timeoutMs, ...next.ask("GET k")]).toEqual([timeoutMs, "new"]);
  }
  expect(run.proxy.status).toMatchObject({ clients: 2, cancellations: 0 });
});

test.each(["FT.SEARCH i *", "FT.AGGREGATE i *"])(
  "%s is given up if its client has timed out, and not otherwise",
  (search) => {
    const { run, site, client, next } = start();
    client.ask("FT.CREATE i PREFIX 1 d: SCHEMA t TAG");
    const wire = site.delayRequest("FT.", () => next.send(search));
    next.events!.onEnd();
    site.delayRequest("FT.", () => client.send(search));
    run.runFor(280);
    client.events!.onEnd();
    expect(run.proxy.status.clients).toBe(1);
    wire.deliver();
    expect(next.take(1)[0]).toMatch(/^\[\d\]$/);
  },
);

test("the order holds if the resend arrives before the close, and other keys do not wait", () => {
  const { run, site, client, next } = start();
  const zombie = site.delayRequest("old", () => client.send("SET k old"));
  run.runFor(150);
  expect(run.timeOf(() => next.ask("SET other 1", "GET other"))).toBeLessThan(50);
  next.send("SET k new");
  run.runFor(50);
  zombie.deliver();
  client.events!.onClose();
  run.runFor(500);
  expect([next.take(1), next.ask("GET k")]).toEqual([["OK"], ["new"]]);
});

test.each([[[]], [["AUTH pw"]]])("clients that write and close at once take effect in order (%j)", (login) => {
  const { run, admin } = start();
  if (login.length > 0) admin.ask("ACL SETUSER default >pw");
  run.runFor(500);
  for (let turn = 0; turn < 5; turn += 1) {
    const client = run.connect();
    client.send(...login, ...Array.from({ length: 5 - turn }, () => ["HGETALL h", `APPEND log ${turn}`]).flat());
    client.events!.onClose();
  }
  expect(
    run
      .connect()
      .ask(...login, "APPEND log !", "GET log")
      .at(-1),
  ).toBe("000001111222334!");
});

test("the later input of a stalled client is ordered too, and two such clients do not wait for each other", () => {
  const { run, site, client, next } = start();
  const third = run.connect();
  const zombie = site.delayRequest("stall", () => client.send("SET a stall"));
  run.runFor(140);
  next.send("SET a next");
  run.runFor(140);
  client.send("SET a again", "SET k old");
  third.send("SET k new");
  zombie.deliver();
  expect([client.take(3).length, next.take(1), third.take(1)]).toEqual([3, ["OK"], ["OK"]]);
  expect(next.ask("MGET a k")).toEqual(["[again new]"]);
});

test.each<[string, Line[]]>([
  ["a script without keys", [["EVAL", "return 'slow'", "0"]]],
  ["dropping an index", ["FT.DROPINDEX slow DD"]],
  ["a huge pipeline of reads", Array.from({ length: 12 }, () => ["ECHO", "slow".repeat(150_000)])],
])("%s that is only slow holds up no write", (_name, lines) => {
  const { run, site, client, next } = start();
  site.delayRequest("slow", () => {
    for (const line of lines) client.send(line);
  });
  run.runFor(150);
  expect(run.timeOf(() => next.ask("SET k new"))).toBeLessThan(50);
});

test("writes on a hot key do not wait for each other", () => {
  const { run } = start();
  const crowd = Array.from({ length: 40 }, () => run.connect());
  const increment = () => {
    for (const client of crowd) client.send("INCR hot");
    for (const client of crowd) client.take(1);
  };
  increment();
  const { rounds } = run.proxy.counts;
  for (const client of crowd) client.send("INCR hot");
  expect(run.proxy.counts.rounds - rounds).toBe(crowd.length);
});

test.each([false, true])("slow writes on a hot key form no convoy (clients time out: %s)", (doTimeOut) => {
  const { run, site } = start();
  site.onWrite = (wire, text) => {
    if (!text.includes("hot")) return;
    wire.delayed = [];
    site.world.after(280, () => wire.deliver());
  };
  for (let turn = 0; turn < 60; turn += 1) {
    const [waiting, hasty] = [run.connect(), run.connect()];
    waiting.send("INCR hot");
    if (doTimeOut) {
      site.world.after(250, () => waiting.events!.onClose());
      hasty.send("INCR hot");
      hasty.events!.onClose();
    } else hasty.send(`SET other${turn} 1`);
    run.runFor(140);
  }
  expect(run.timeOf(() => run.connect().ask("INCR hot"))).toBeLessThan(2_000);
});

test("clients that time out before their handshake leave its queue", () => {
  const { run, site } = start();
  site.onWrite = (wire, text) => {
    if (text.includes("SHERD.VIA")) wire.delayed = [];
  };
  const crowd = Array.from({ length: 100 }, () => run.connect());
  for (const client of crowd) client.send("HELLO 3");
  run.runFor(250);
  for (const client of crowd) client.events!.onEnd();
  expect(run.proxy.status.clients).toBe(2);
});

test("a client that does not read, or has not logged in, holds up nobody", () => {
  const { run, client, next, admin } = start();
  client.ask(["SET", "big", "x".repeat(1_200_000)]);
  client.isReading = false;
  client.send("GETRANGE big 0 -1", "PUBLISH c m", "SET k never");
  client.events!.onEnd();
  admin.ask("ACL SETUSER default >pw");
  run.runFor(500);
  const stranger = run.connect();
  stranger.send(...Array.from({ length: 1_000 }, () => "FLUSHALL"));
  stranger.events!.onClose();
  expect(run.timeOf(() => expect(next.ask("SET k new")).toEqual(["OK"]))).toBeLessThan(50);
});

test.each([
  ["a node that refuses the cancellation", undefined],
  ["a user who has lost the command", "ACL SETUSER app -incr"],
  ["a changed password", "ACL SETUSER app resetpass >new"],
])("a write that has timed out is cancelled, even with %s", (_name, change) => {
  const { run, site, client, next, admin } = start();
  admin.ask("ACL SETUSER app on >pw ~n +incr +set", "ACL SETUSER default >secret");
  run.runFor(500);
  client.ask("AUTH app pw");
  next.ask("AUTH secret");
  const zombie = site.delayRequest("INCR", () => client.send("INCR n"));
  if (change === undefined) {
    site.edit = (text) => text.replaceAll("SHERD.CANCEL", "LATER.CANCEL");
    site.editReply = (text) => text.replaceAll("-ERR unknown command", "-OOM");
  } else admin.send(change);
  run.runFor(250);
  client.events!.onClose();
  expect(next.ask("INCR n")).toEqual(["1"]);
  zombie.deliver();
  run.runFor(500);
  expect(next.ask("GET n")).toEqual(["1"]);
});

test("a cancellation whose own outcome is unknown is repeated, and later writes wait for it", () => {
  const { run, site, client, next } = start();
  const zombie = site.delayRequest("old", () => client.send("SET k old"));
  site.edit = (text) => text.replaceAll("SHERD.CANCEL", "LATER.CANCEL");
  site.editReply = (text) => text.replaceAll("-ERR unknown command", "-INDETERMINATE");
  run.runFor(250);
  client.events!.onClose();
  next.send("SET k new");
  run.runFor(1_000);
  expect([run.proxy.status.cancellations, next.replies]).toEqual([1, []]);
  site.edit = site.editReply = undefined;
  expect(next.take(1)).toEqual(["OK"]);
  zombie.deliver();
  run.runFor(500);
  expect(next.ask("GET k")).toEqual(["new"]);
});

test("a write is cancelled in the shard to which its slot has moved", () => {
  const { run, site, client, next, admin } = start();
  const zombie = site.delayRequest("old", () => client.send("SET a old"));
  site.onWrite = (wire, text) => {
    if (text.includes("CANCELSLOT")) wire.delayed = [];
  };
  run.runFor(250);
  client.events!.onClose();
  admin.ask("CLUSTER RESHARD 3");
  run.runFor(500);
  site.waitUntil("the move", () => run.node.node!.map.reshard === undefined);
  expect(run.proxy.status.cancellations).toBe(1);
  site.onWrite = undefined;
  next.ask("SET a new");
  zombie.deliver();
  run.runFor(500);
  expect(next.ask("GET a")).toEqual(["new"]);
});

test("an old copy of the session does not revive a cancelled write when slots move back", () => {
  const { run, site, client, next, admin } = start();
  const reshard = (shards: number): void => {
    expect(admin.ask(`CLUSTER RESHARD ${shards}`)[0]).not.toMatch(/^-/);
    run.runFor(500);
    site.waitUntil("the move", () => run.node.node!.map.reshard === undefined);
  };
  reshard(2);
  const zombie = site.delayRequest("old", () => client.send("SET k old"));
  run.runFor(250);
  client.events!.onClose();
  next.ask("SET k new");
  run.runFor(62_000);
  reshard(1);
  zombie.deliver();
  run.runFor(500);
  expect(next.ask("GET k")).toEqual(["new"]);
});

test("a write fails without effect if an earlier one cannot be cancelled in time", () => {
  const { run, site, client, next } = start(1, { pauseMsMax: 2_000 });
  site.delayRequest("old", () => client.send("SET k old"));
  site.onWrite = (wire, text) => {
    if (text.includes("CANCELSLOT")) wire.delayed = [];
  };
  run.runFor(250);
  client.events!.onClose();
  expect(next.ask("SET k new")[0]).toMatch(/^-CLUSTERDOWN The command had no effect: .* earlier write/);
  expect([next.ask("GET k"), next.ask("SET other 1")]).toEqual([["first"], ["OK"]]);
});

test("cancelling changes no key", () => {
  const { admin } = start();
  const slot = keySlot(Buffer.from("{0}"));
  const base = 2 ** 32;
  const [session] = admin.ask(`SHERD.OPENSLOT ${slot} ${base}`);
  for (const [at, set] of ["SET {0} v", "SET {0} v EX 100"].entries())
    expect(admin.ask(set, `SHERD.CANCELSLOT ${slot} ${session} ${base + at + 1}`, "GET {0}")).toEqual(["OK", "0", "v"]);
});

test("clients that leave with a write or a pop in flight are counted and logged", () => {
  const { run, site, client, next, admin } = start();
  const [reader, blocked] = [run.connect(), run.connect()];
  admin.ask("RPUSH jobs a");
  blocked.send("BLPOP none 0");
  site.delayRequest("INCR", () => client.send("INCR n"));
  site.delayRequest("SHERD.ONCE", () => next.send("BLPOP jobs 0"));
  site.delayRequest("GET", () => reader.send("GET n"));
  run.runFor(250);
  for (const each of [client, next, reader, blocked]) each.events!.onEnd();
  expect(run.proxy.counts.abandoned).toBe(2);
  expect(run.proxy.counts.abandonedWaitMs).toBeGreaterThan(400);
  expect(run.log.join("\n")).toMatch(/has left with a write .*"command":"incr","waitedMs":2\d\d/);
  run.runFor(1_000);
  expect(admin.ask("GET n", "LLEN jobs")).toEqual(["nil", "1"]);
});
