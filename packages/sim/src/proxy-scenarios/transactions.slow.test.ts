import { allCommands } from "sherd/core/execution/commands";
import { COMMAND_LIMITS } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start(shards = 3, options = {}) {
  const run = new ProxyScenario(new ProxiedSite(shards), options);
  return { run, site: run.site, client: run.connect() };
}

test("a transaction continues on another node, and its EXEC runs once", () => {
  const { run, site, client } = start();
  expect(client.ask("MULTI", "INCR a")).toEqual(["OK", "QUEUED"]);
  const killed = run.killNode();
  expect(client.ask("INCR b")).toEqual(["QUEUED"]);
  killed.start();
  site.loseReply("EXEC", () => client.send("EXEC")).break();
  expect(client.take(1)).toEqual(["[1 1]"]);
  expect(client.ask("MGET a b")).toEqual(["[1 1]"]);
});

test("a transaction that was aborted stays aborted, even if the next node would accept its commands", () => {
  const { run, site, client } = start();
  const admin = site.direct();
  admin.ask("ACL SETUSER default -del");
  run.runFor(500);
  expect(client.ask("MULTI", "INCR a", "DEL a").at(-1)).toMatch(/^-NOPERM/);
  admin.ask("ACL SETUSER default +del");
  run.killNode();
  expect(client.ask("INCR a", "EXEC", "GET a")).toEqual(["QUEUED", expect.stringMatching(/^-EXECABORT/), "nil"]);
});

test("a WATCH that was lost with its node fails the transaction", () => {
  const { run, client } = start();
  client.ask("WATCH k");
  run.killNode();
  expect(client.ask("MULTI", "INCR n", "EXEC", "GET n")).toEqual(["OK", "QUEUED", "nil", "nil"]);
  expect(client.ask("WATCH k", "MULTI", "INCR n", "EXEC").at(-1)).toBe("[1]");
  client.ask("WATCH k");
  run.site.wires.at(-1)!.break();
  expect(client.ask("UNWATCH", "MULTI", "INCR n", "EXEC").at(-1)).toBe("[2]");
});

test("a watched transaction that has committed gets its reply, although the watch is lost", () => {
  const { run, site, client } = start();
  client.ask("WATCH k other");
  site.loseReply("EXEC", () => client.send("MULTI", "INCR k", "EXEC"));
  run.killNode();
  expect(client.take(3)).toEqual(["OK", "QUEUED", "[1]"]);
});

test("a watched transaction that was reported as failed cannot commit later", () => {
  const { run, site, client } = start();
  client.ask("SET n 0", "WATCH k");
  const zombie = site.wires.at(-1)!;
  site.before("EXEC", (wire) => {
    wire.delayed = [];
  });
  client.send("MULTI", "INCR n", "EXEC");
  zombie.break();
  expect(client.take(3).at(-1)).toBe("nil");
  zombie.deliver();
  run.runFor(500);
  expect(client.ask("GET n")).toEqual(["0"]);
});

test("a round between WATCH and MULTI keeps the watch, and does not depend on it", () => {
  const { site, client } = start();
  client.ask("WATCH k");
  site.direct().ask("SET k changed");
  expect(client.ask("INCR a", "INCR b")).toEqual(["1", "1"]);
  expect(client.ask("MULTI", "INCR a", "EXEC").at(-1)).toBe("nil");
});

test("the commands after a refused MULTI run one by one, and once", () => {
  const { run, site, client } = start();
  site.direct().ask("ACL SETUSER default -multi");
  run.runFor(500);
  site.loseReply("MULTI", () => client.send("MULTI", "INCR n", "INCR n")).break();
  expect(client.take(3)).toEqual([expect.stringMatching(/^-NOPERM/), "1", "2"]);
  expect(client.ask("EXEC", "GET n")).toEqual(["-ERR EXEC without MULTI", "2"]);
});

test("SELECT in a transaction lasts beyond its node", () => {
  const { run, client } = start();
  client.ask("MULTI", "SELECT 3", "SET k three", "EXEC");
  run.killNode();
  expect(client.ask("GET k", "SELECT 0", "GET k")).toEqual(["three", "OK", "nil"]);
});

test("RESET and DISCARD end a transaction", () => {
  const { client } = start();
  expect(client.ask("MULTI", "INCR n", "RESET", "INCR n")).toEqual(["OK", "QUEUED", "RESET", "1"]);
  expect(client.ask("MULTI", "INCR n", "DISCARD", "INCR n")).toEqual(["OK", "QUEUED", "OK", "2"]);
});

test("a long transaction is queued in batches, and again after a failure", () => {
  const { run, client } = start(1);
  const commands = Array.from({ length: 3_000 }, () => "INCR n");
  client.ask("MULTI", ...commands);
  run.killNode();
  expect(client.ask("EXEC")[0]).toMatch(/ 3000\]$/);
});

test("a transaction that began without a node never runs in part", () => {
  const { run, site, client } = start(1, { pauseMsMax: 2_000 });
  for (const host of site.hosts) host.process!.crash("process");
  expect(client.ask("MULTI", "INCR a")).toEqual(["OK", expect.stringMatching(/^-CLUSTERDOWN/)]);
  for (const host of site.hosts) host.start();
  site.waitUntil("a node", () => run.proxy.status.isReady);
  expect(client.ask("INCR b", "EXEC", "MGET a b")).toEqual([
    "QUEUED",
    expect.stringMatching(/^-EXECABORT/),
    "[nil nil]",
  ]);
});

test("a transaction that is given up fails at EXEC, as on a node", () => {
  const { run, site, client } = start(1, { pauseMsMax: 2_000 });
  const other = run.connect();
  for (const host of site.hosts) host.process!.crash("process");
  expect(client.ask("MULTI", "INCR a", "EXEC")).toEqual(["OK", "QUEUED", expect.stringMatching(/^-CLUSTERDOWN/)]);
  expect(other.ask("MULTI", "INCR a")[1]).toMatch(/^-CLUSTERDOWN/);
  expect(other.ask("EXEC")[0]).toMatch(/^-EXECABORT/);
});

test("a transaction of which only MULTI has found no node still commits", () => {
  const { run, site, client } = start(1, { pauseMsMax: 2_000 });
  for (const host of site.hosts) host.process!.crash("process");
  expect(client.ask("MULTI")).toEqual(["OK"]);
  for (const host of site.hosts) host.start();
  site.waitUntil("a node", () => run.proxy.status.isReady);
  expect(client.ask("INCR a", "EXEC")).toEqual(["QUEUED", "[1]"]);
});

test("a transaction in doubt that exceeds the limits of a command gets that error", () => {
  const site = new ProxiedSite(1, {}, undefined, { command: { ...COMMAND_LIMITS, rowsMax: 16 } });
  const client = new ProxyScenario(site).connect();
  const costly = Array.from({ length: 20 }, (_, at) => `INCR n${at}`);
  site.loseReply("EXEC", () => client.send("MULTI", ...costly, "EXEC")).break();
  expect(client.take(costly.length + 2).at(-1)).toMatch(/^-ERR SHERD_TRANSACTION_TOO_COSTLY/);
  expect(client.ask("GET n0")).toEqual(["nil"]);
});

test("a transaction with a command that is not safe to repeat is sent once", () => {
  const { site, client } = start();
  site.loseReply("EXEC", () => client.send("MULTI", "SLOWLOG RESET", "EXEC")).break();
  expect(client.take(3).at(-1)).toMatch(/^-INDETERMINATE/);
  expect(site.wires.filter(({ sent }) => sent.includes("SLOWLOG"))).toHaveLength(1);
});

test("WATCH-LOST holds one key at most, and none without authentication", () => {
  const { run, site } = start();
  const admin = site.direct();
  admin.ask("ACL SETUSER default >pw", "AUTH pw", "MULTI");
  run.runFor(500);
  for (const client of [admin, site.direct()])
    client.ask("SHERD.ROUND GUARD WATCH-LOST a", "SHERD.ROUND GUARD WATCH-LOST b");
  expect(
    site
      .direct()
      .ask("AUTH pw", "CLIENT LIST")[1]!
      .match(/watch=[1-9]/g),
  ).toEqual(["watch=1"]);
});

test("no local command makes a node throw inside a transaction", () => {
  const { site } = start();
  const local = allCommands.flatMap((spec) => spec.subcommands ?? spec).filter(({ opcode }) => opcode === 0);
  for (const { name, arity } of local) {
    for (const arg of ["1", "n1"]) {
      const names = name.split("|");
      const client = site.direct();
      client.send("MULTI", [...names, ...Array.from({ length: Math.abs(arity) - names.length }, () => arg)], "EXEC");
      expect(client.take(2), name).toHaveLength(2);
      site.scenario.runFor(20);
    }
  }
});

test("a shutdown does not close a client between WATCH and EXEC, and starts no WATCH", () => {
  const { run, site, client } = start();
  const forgetful = run.connect();
  for (const each of [client, forgetful]) each.ask("WATCH n");
  run.proxy.beginShutdown();
  run.runFor(100);
  client.send("MULTI", "INCR n", "EXEC", "GET n", "WATCH n");
  expect([client.take(5), client.isClosed]).toEqual([["OK", "QUEUED", "[1]", "1"], true]);
  site.waitUntil("the end", () => run.proxy.isDrained, { msMax: 1_500 });
});

test("a round keeps nothing without authentication, even if its commands are open to all", () => {
  const { run, site } = start();
  site.direct().ask("ACL SETUSER default >pw");
  run.runFor(500);
  site.direct().ask("SHERD.ROUND", "SHERD.ROUND GUARD WATCH-LOST key");
  expect(site.direct().ask("AUTH pw", "CLIENT LIST")[1]).not.toMatch(/multi-mem=[1-9]/);
});

test("a transaction in doubt names the refusal that has discarded its repetition", () => {
  const { run, site, client } = start();
  const wire = site.loseReply("EXEC", () => client.send("MULTI", "INCR n", "EXEC"));
  site.direct().ask("ACL SETUSER default -incr");
  run.runFor(500);
  wire.break();
  expect(client.take(3).at(-1)).toMatch(/^-INDETERMINATE .*: the node replies NOPERM /);
});

test("a watched transaction that has given up leaves no WATCH behind", () => {
  const run = new ProxyScenario(undefined, { pauseMsMax: 1_000 });
  const client = run.connect();
  client.ask("WATCH k");
  run.site.direct().ask("SET k 1");
  run.site.onWrite = (wire, text) => {
    wire.delayed = text.includes("OPENSLOT") ? [] : undefined;
    if (wire.delayed) wire.inject("-CLUSTERDOWN no leader\r\n");
  };
  expect(client.ask("MULTI", "SET k 2", "EXEC").at(-1)).toBe("-CLUSTERDOWN no leader");
  run.site.onWrite = undefined;
  for (const wire of run.site.wires) wire.delayed = undefined;
  expect(client.ask("MULTI", "SET k 3", "GET k", "EXEC").at(-1)).toBe("[OK 3]");
});
