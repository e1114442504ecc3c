import { CLIENT_SESSION_LIMITS } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start(shards = 1, settings = {}, options = {}) {
  const run = new ProxyScenario(new ProxiedSite(shards, settings), options);
  return { run, site: run.site, client: run.connect(), admin: run.site.direct() };
}

const kindsOf = (replies: string[]): string[] => replies.map((reply) => reply.split(" ")[0]!);

test.each([1, 3])("a pipeline whose reply is lost runs once, and its reads keep their place (%i shards)", (shards) => {
  const { run, site, client } = start(shards);
  client.ask("SET k first", "RPUSH list a b c");
  site.loseReply("DEL", () => client.send("GET k", "DEL k", "INCR n", "INCR m", "GET k", "LPOP list"));
  run.killNode();
  expect(client.take(6)).toEqual(["first", "1", "1", "1", "nil", "a"]);
  expect(client.ask("MGET n m", "LLEN list")).toEqual(["[1 1]", "2"]);
  expect(run.proxy.counts).toMatchObject({ indeterminate: 0, nodeChanges: 1 });
});

test("a read that cannot join a round is answered before the next write is sent", () => {
  const { site, client } = start();
  client.ask("RPUSH list a b c");
  const wire = site.loseReply("DBSIZE", () => client.send("DBSIZE", "LTRIM list 1 0"));
  expect(wire.sent).not.toContain("LTRIM");
  wire.break();
  expect(client.take(2)).toEqual(["1", "OK"]);
});

test("unordered shards get one transaction each, and a lost reply doubles none of them", () => {
  const { run, site, client } = start(3, { orderedPipelines: false });
  const pipeline = Array.from({ length: 30 }, (_, at) => `INCR key${at % 10}`);
  client.ask(...pipeline);
  const wire = site.loseReply("INCR", () => client.send(...pipeline));
  expect(wire.sent.split("SHERD.ROUND").length - 1).toBe(6);
  run.killNode();
  expect(client.take(30)).toEqual(pipeline.map((_, at) => `${4 + Math.floor(at / 10)}`));
  // The connection's own option counts, also on the next node.
  client.ask("SHERD.OPTION ordered-pipelines yes");
  site.wires.findLast(({ sent }) => sent.includes("OPTION"))!.break();
  const whole = site.loseReply("INCR", () => client.send(...pipeline));
  expect(whole.sent.split("SHERD.ROUND").length - 1).toBe(1);
});

test("an attempt that reaches its node late has no effect", () => {
  const { run, site, client } = start();
  client.ask("SET k 0");
  let zombie: (typeof site.wires)[number] | undefined;
  site.before("old", (wire) => {
    wire.delayed = [];
    zombie = wire;
  });
  client.send("SET k old", "INCR n");
  zombie!.break();
  expect(client.take(2)).toEqual(["OK", "1"]);
  client.ask("SET k new");
  zombie!.deliver();
  run.runFor(500);
  expect(client.ask("MGET k n")).toEqual(["[new 1]"]);
});

test("a command that a node refuses fails alone", () => {
  const { client, admin, run } = start();
  admin.ask("ACL SETUSER app on >pw ~app:* +set +get +incr +eval");
  run.runFor(500);
  expect(client.ask("AUTH app pw")).toEqual(["OK"]);
  const replies = client.ask("INCR app:n", "SET other 1", "INCR app:n", "SET app:x", "DEL app:n", "GET app:n");
  expect(kindsOf(replies)).toEqual(["1", "-NOPERM", "2", "-ERR", "-NOPERM", "2"]);
  // The user needs no rule for sessions or transactions, and no access to a key in the shard of a script without keys.
  run.site.loseReply("EVAL", () => client.send(["EVAL", "return redis.call('incr', 'app:n')", "0"])).break();
  expect(client.take(1)).toEqual(["3"]);
});

test("a user who may not write gets the command's own error", () => {
  const { client, admin, run } = start();
  admin.ask("ACL SETUSER reader on >pw ~* +get");
  run.runFor(500);
  expect(client.ask("AUTH reader pw", "SET k 1", "GET k")).toEqual([
    "OK",
    "-NOPERM User reader has no permissions to run the 'set' command",
    "nil",
  ]);
  expect(run.proxy.status.sessions).toBe(0);
});

test.each([
  ["NOPERM", "ACL SETUSER default -incr"],
  ["READONLY", "CONFIG SET read-only yes"],
])("%s does not deny the effect of an earlier attempt", (_kind, change) => {
  const { run, site, client, admin } = start();
  const wire = site.loseReply("INCR", () => client.send("INCR n", "GET n", "INCR n"));
  expect(admin.ask(change)).toEqual(["OK"]);
  run.runFor(500);
  wire.break();
  expect(kindsOf(client.take(3))).toEqual(["-INDETERMINATE", "-CLUSTERDOWN", "-INDETERMINATE"]);
  expect(site.wires.some(({ sent }) => sent.includes("SHERD.CANCELSLOT"))).toBe(true);
  expect(run.proxy.status.cancellations).toBe(0);
  expect(client.ask("GET n")).toEqual(["2"]);
});

test("a command's own error ends the doubt", () => {
  const { site, client } = start();
  client.ask("SET text abc");
  site.loseReply("INCR", () => client.send("INCR text")).break();
  expect(client.take(1)).toEqual(["-ERR value is not an integer or out of range"]);
});

test("a script's own TRYAGAIN reaches the client, and is not repeated", () => {
  const { client } = start();
  const script = "redis.call('incr', KEYS[1]) return redis.error_reply('TRYAGAIN later')";
  const readOnly = ["EVAL_RO", "return redis.error_reply('LOADING mine')", "0"];
  expect(client.ask(["EVAL", script, "1", "n"])).toEqual(["-ERR TRYAGAIN later"]);
  expect(client.ask(readOnly, "GET n")).toEqual(["-ERR LOADING mine", "1"]);
});

test("scripts that exceed a limit only together all run", () => {
  const { client } = start();
  const script = ["EVAL", "for i = 1, 60000 do end return redis.call('incr', KEYS[1])", "1", "n"];
  expect(client.ask(...Array.from({ length: 8 }, () => script))).toEqual(["1", "2", "3", "4", "5", "6", "7", "8"]);
});

test("a read-only cluster runs a script that only reads", () => {
  const { run, client, admin } = start();
  admin.ask("SET k v", "CONFIG SET read-only yes");
  run.runFor(500);
  const replies = client.ask(["EVAL", "return redis.call('get', KEYS[1])", "1", "k"], "SET k w", "GET k");
  expect(kindsOf(replies)).toEqual(["v", "-READONLY", "v"]);
});

test("a large reply is replayed, and lookups then stay out of rounds", () => {
  const { site, client } = start();
  const value = "x".repeat(100_000);
  client.ask(["SET", "big", value]);
  site.loseReply("DEL", () => client.send("GET big", "DEL big")).break();
  expect(client.take(2)).toEqual([value, "1"]);
  const wire = site.loseReply("GET", () => client.send("GET big", "DEL big"));
  expect(wire.sent.slice(wire.sent.lastIndexOf("GET"))).not.toContain("DEL");
});

test.each([["FLUSHDB"], ["SWAPDB 0 1"], ["FLUSHALL"]])("%s is not run again over later writes", (command) => {
  const { site, client, admin } = start(3);
  const wire = site.loseReply(command.split(" ")[0]!, () => client.send(command));
  admin.ask("SET later 1");
  wire.break();
  expect(client.take(1)).toEqual(["OK"]);
  expect(client.ask("GET later")).toEqual(["1"]);
});

test("FUNCTION LOAD gets its first reply, although the library exists by then", () => {
  const { site, client } = start(3);
  const code = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
  site.loseReply("FUNCTION", () => client.send(["FUNCTION", "LOAD", code])).break();
  expect(client.take(1)).toEqual(["lib"]);
});

test.each([["CONFIG SET maxclients 500"], ["ACL SETUSER u on"], ["NEWCOMMAND k"]])(
  "%s is never repeated",
  (command) => {
    const { site, client } = start();
    const name = command.split(" ")[0]!;
    site.loseReply(name, () => client.send(command, "PING")).break();
    expect(kindsOf(client.take(2))).toEqual(["-INDETERMINATE", "PONG"]);
    expect(site.wires.filter(({ sent }) => sent.includes(name))).toHaveLength(1);
  },
);

test("a report of an administrator is repeated", () => {
  const { site, client } = start();
  site.loseReply("CONFIG", () => client.send("CONFIG GET maxmemory")).break();
  expect(client.take(1)).toEqual(["[maxmemory 0]"]);
});

test("the writes of a client that has disconnected still run, but its pop does not", () => {
  const { run, client, admin } = start();
  admin.ask("RPUSH jobs a");
  client.send("HGETALL h", "INCR n", "BLPOP jobs 0", "INCR n");
  client.events!.onClose();
  run.runFor(500);
  expect(admin.ask("GET n", "LLEN jobs")).toEqual(["1", "1"]);
  expect(run.proxy.status.clients).toBe(0);
});

test("connections that each send one request share a session, which is closed when it is idle", () => {
  const { run, site } = start();
  for (let request = 1; request <= 20; request += 1) {
    const client = run.connect();
    expect(client.ask("INCR n")).toEqual([`${request}`]);
    client.events!.onClose();
  }
  expect(site.wires.filter(({ sent }) => sent.includes("OPENSLOT"))).toHaveLength(1);
  run.runFor(62_000);
  expect(run.proxy.status.sessions).toBe(0);
  expect(site.wires.filter(({ sent }) => sent.includes("CLOSESLOT"))).toHaveLength(1);
});

test("writes go on while slots move", () => {
  const { run, client, admin } = start(2);
  const pipeline = Array.from({ length: 8 }, (_, at) => `INCR key${at}`);
  expect(admin.ask("CLUSTER RESHARD 4")[0]).not.toMatch(/^-/);
  let count = 0;
  for (; count < 20 || run.node.node!.map.reshard !== undefined; run.runFor(50)) {
    count += 1;
    for (const line of pipeline) expect(client.ask(line)).toEqual([`${count}`]);
  }
  expect(run.node.node!.map.shards).toHaveLength(4);
});

test("without a quorum, a whole pipeline fails after one pause, and says what may have happened", () => {
  const { run, site, client } = start(1, {}, { pauseMsMax: 8_000 });
  client.ask("SET k 1");
  const wire = site.loseReply("INCR", () =>
    client.send("INCR n", ...Array.from({ length: 5 }, () => ["DBSIZE", "SET k 2"]).flat()),
  );
  for (const host of site.hosts) host.process!.crash("process");
  const fromMs = site.world.nowMs;
  const [first, ...others] = kindsOf(client.take(11));
  expect(wire.isClosed).toBe(true);
  expect([first, ...new Set(others)]).toEqual(["-INDETERMINATE", "-CLUSTERDOWN"]);
  expect(site.world.nowMs - fromMs).toBeGreaterThan(7_900);
  expect(site.world.nowMs - fromMs).toBeLessThan(9_000);
  expect(run.proxy.status).toMatchObject({ isReady: false, problem: expect.stringContaining("refuses connections") });
  expect(run.connect().ask("PING")[0]).toMatch(/^-CLUSTERDOWN The proxy has waited 8 s.*refuses connections/);
  for (const host of site.hosts) host.start();
  site.waitUntil("a node", () => run.proxy.status.isReady);
  expect(client.ask("MGET n k")).toEqual(["[1 1]"]);
});

test("a restart of all nodes is only a pause", () => {
  const { run, site, client } = start();
  site.loseReply("INCR", () => client.send("INCR n", "INCR n"));
  for (const host of site.hosts) host.process!.crash("process");
  run.runFor(10_000);
  for (const host of site.hosts) host.start();
  expect(client.take(2)).toEqual(["1", "2"]);
});

test("operators see the client's own commands and address", () => {
  const { run, site, client } = start();
  const [monitor, admin] = [site.direct(run.node), site.direct(run.node)];
  admin.ask("CONFIG SET slowlog-log-slower-than 0", "CONFIG RESETSTAT");
  monitor.ask("MONITOR");
  client.ask("SET a 1", "INCR b");
  client.ask(["EVAL", "return 1", "0"]);
  run.runFor(1_000);
  expect(monitor.replies.map((line) => line.replace(/^\S+ /, ""))).toEqual([
    '[0 10.0.0.7:5000] "SET" "a" "1"',
    '[0 10.0.0.7:5000] "INCR" "b"',
    '[0 10.0.0.7:5000] "EVAL" "return 1" "0"',
  ]);
  const [slow, statistics, clients] = admin.ask("SLOWLOG GET 128", "INFO commandstats", "CLIENT LIST");
  expect(slow).toMatch(/set a 1 incr b\] 10\.0\.0\.7:5000/);
  expect(slow).toMatch(/\[eval return 1 0\] 10\.0\.0\.7:5000/i);
  expect(statistics).toMatch(/cmdstat_incr:calls=1,/);
  expect(statistics).not.toMatch(/cmdstat_(exec|multi)/);
  expect(clients).toMatch(/addr=10\.0\.0\.7:5000 .*cmd=eval .* via=10\.0\.0\.7:40000/);
});

test.each([
  [["INCR a", "INCR b"], "ERR the transaction is too large"],
  [["INCR a"], "ERR SHERD_LEVEL_NOT_YET: later"],
  [["INCR a"], "NEWREFUSAL why"],
])("%j in doubt does not run again after %s", (pipeline, error) => {
  const { site, client } = start();
  const lost = site.loseReply("INCR", () => client.send(...pipeline));
  site.before("INCR", (wire) => {
    wire.delayed = [];
    site.world.after(1, () => {
      wire.delayed = undefined;
      wire.inject(`${pipeline.length > 1 ? "+OK\r\n+QUEUED\r\n+QUEUED\r\n" : ""}-${error}\r\n`);
    });
  });
  lost.break();
  expect(new Set(kindsOf(client.take(pipeline.length)))).toEqual(new Set(["-INDETERMINATE"]));
  expect(client.ask("GET a")).toEqual(["1"]);
});

test("sessions are closed as a user who may write", () => {
  const { run, site, client, admin } = start();
  admin.ask("ACL SETUSER reader on >pw ~* +get");
  run.runFor(500);
  client.ask("INCR n", "AUTH reader pw");
  run.proxy.beginShutdown();
  site.waitUntil("the end", () => run.proxy.isDrained);
  expect(site.wires.at(-1)!.sent).toMatch(/^\*4\r\n\$15\r\nSHERD.CLOSESLOT/);
});

test.each([
  ["all nodes are dead", 3, "crash"],
  ["all nodes hang", 3, "pause"],
  ["the quorum hangs", 2, "pause"],
] as const)("a client that times out and resends while %s has its write run once", (_name, count, fault) => {
  const { run, site } = start();
  const { node } = run;
  const failing = [...site.hosts.filter((host) => host !== node), node].slice(0, count);
  for (const { process } of failing) {
    if (fault === "crash") process!.crash("process");
    else process!.pause();
  }
  run.runFor(4_000);
  const resend = () => {
    const client = run.connect();
    client.send("INCR n");
    return client;
  };
  for (let timeouts = 0; timeouts < 2; timeouts += 1) {
    const client = resend();
    run.runFor(5_000);
    client.events!.onEnd();
  }
  const last = resend();
  for (const host of failing) {
    if (fault === "crash") host.start();
    else host.process!.resume();
  }
  expect(last.take(1)).toEqual(["1"]);
  run.runFor(2_000);
  expect([last.ask("GET n"), run.proxy.status.clients]).toEqual([["1"], 2]);
});

test("a client that has closed its side but still reads gets all its replies through a failover", () => {
  const { run, client } = start();
  client.send(...Array.from({ length: 100 }, () => ["INCR n", "HGETALL h"]).flat());
  client.events!.onEnd();
  client.take(2);
  run.killNode();
  expect(client.take(198).at(-2)).toBe("100");
});

test("a write that gets no session is sent once, and says why if its reply is lost", () => {
  const site = new ProxiedSite(1, {}, undefined, { clientSessions: { ...CLIENT_SESSION_LIMITS, sessionsMax: 1 } });
  const client = new ProxyScenario(site, {}).connect();
  site.direct().ask(`SHERD.OPENSLOT 0 ${2 ** 32}`);
  site.loseReply("INCR", () => client.send("INCR n")).break();
  expect(client.take(1)[0]).toMatch(/^-INDETERMINATE .* its session was refused with SESSIONLIMIT /);
  expect(client.ask("GET n")).toEqual(["1"]);
});
