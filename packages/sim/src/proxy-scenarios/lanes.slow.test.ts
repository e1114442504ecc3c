import type { ProxyOptions } from "sherd/core/proxy";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  atHome,
  balancedSite,
  error,
  isBalanced,
  LaneScenario,
  leaveRoom,
  onLanes,
  sharedSite,
  TAGS,
  times,
} from "../testing/lane-scenario.ts";
import { ProxiedSite } from "../testing/proxy-scenario.ts";

const shared = sharedSite(3);

/** The client uses lanes, and the leader of the key `k` is neither its home nor the leader of the map. */
function start(options: Partial<ProxyOptions> = {}, site = shared()) {
  const run = new LaneScenario(site, options);
  const client = run.routed();
  const k = TAGS.findLast((tag) => run.leaderOf(tag) !== run.node && run.leaderOf(tag) !== site.hosts[0])!;
  const admin = site.direct(run.node);
  /** Changes the cluster until the test ends, and waits until the proxy knows. */
  const change = (line: string, undo?: string): void => {
    expect(admin.ask(line)).toEqual(["OK"]);
    run.runFor(300);
    if (undo !== undefined) onTestFinished(() => change(undo));
  };
  return { run, site, client, k, leader: run.leaderOf(k), admin, change, counts: run.proxy.counts };
}

describe("writes and order", () => {
  test("the writes of a lost lane are repeated at home, and run once", () => {
    const { run, site, client, k, counts } = start();
    const other = run.routed();
    client.send(`SET ${k}x 1`);
    other.ask(`SET ${k}y 1`);
    client.take(1);
    const lane = site.loseReply("INCR", () => {
      client.send(`INCR ${k}`);
      other.send("MULTI", `INCRBY ${k} 10`, "EXEC");
    });
    expect([lane.isLane, site.direct().ask(`GET ${k}`)]).toEqual([true, ["11"]]);
    lane.break();
    expect([...client.take(1), ...other.take(3), ...client.ask(`GET ${k}`)].join(" ")).toBe("1 OK QUEUED [11] 11");
    expect(counts).toMatchObject({ laneFallbacks: 2, indeterminate: 0 });
  });

  test("a write that gets no session uses no lane", () => {
    const { run, site, client, k } = start();
    const other = run.routed();
    site.edit = (text) => text.replace("SHERD.OPENSLOT", "SHERD.NOTKNOWN");
    // This write takes the shard's only session.
    other.send(`INCR ${k}other`);
    expect(client.ask(`INCR ${k}unnumbered`)).toEqual(["1"]);
    expect([run.wireWith("other").isLane, run.wireWith("unnumbered").isLane]).toEqual([true, false]);
    expect(run.log.join()).toContain("a session cannot be opened");
  });

  test("a write that is abandoned on a lane neither shares its session nor undoes a later write", () => {
    const { run, site, client, k } = start({ bufferBytesMax: 100_000 });
    const next = run.routed("HELLO 3");
    // With a second session in the pool, no later number cancels the abandoned write by chance.
    client.send(`SET ${k}x 1`);
    next.ask(`SET ${k}y 1`);
    client.take(1);
    const lane = site.delayRequest("old", () => client.send(`SET ${k} old`));
    client.send(["ECHO", "x".repeat(200_000)]);
    site.waitUntil("the eviction", () => client.isClosed, { msMax: 200 });
    const atOnce = run.proxy.status.cancellations;
    expect(next.ask(`SET ${k} new`)).toEqual(["OK"]);
    lane.deliver();
    run.runFor(100);
    expect([lane.isLane, atOnce, next.ask(`GET ${k}`)]).toEqual([true, 1, ["new"]]);
  });

  test("reads of several shards go home if they must keep their order", () => {
    const { run, client } = start();
    expect(run.trace(client, "GET {a}1", "GET {a}2")).toEqual(onLanes("nil", "nil"));
    expect(run.trace(client, "GET {a}", "GET {b}")).toEqual(atHome("nil", "nil"));
  });

  test("split reads are repeated from the one that has failed", () => {
    const { run, site, client, admin } = start({ orderedPipelines: "no" });
    const reads = ["GET {a}", "GET {b}", "GET {a}", "GET {b}"];
    expect(run.trace(client, ...reads)).toEqual(onLanes("nil", "nil", "nil", "nil"));
    const lane = site.loseReply("{b}", () => client.send(...reads));
    admin.ask("MSET {a} new {b} new");
    lane.break();
    expect(client.take(4)).toEqual(["nil", "new", "new", "new"]);
  });

  test("a lane splits no read by shard, because its client may have asked for atomic ones", () => {
    const { run, site, change } = start();
    change("CONFIG SET atomic-multi-key-commands no", "CONFIG SET atomic-multi-key-commands yes");
    const lane = site.direct(run.node);
    lane.ask(`SHERD.VIA outdatedmap LANE ${run.node.node!.map.shards[0]!.group}`);
    expect(lane.ask("MGET {a} {b}", "EXISTS {a} {b}")).toEqual([error("MOVED"), error("MOVED")]);
  });

  test("a script that needs another shard goes home without the other clients of its lane", () => {
    const { run, client, k } = start();
    const other = run.routed();
    const incr = (key: string) => ["EVAL", "return redis.call('incr', ARGV[1])", "1", k, key];
    run.openLanes(client, incr(`${k}warm`));
    client.send(incr(TAGS.find((tag) => tag !== k)!));
    expect(run.trace(other, incr(`${k}own`).with(3, `${k}own`)).replies).toEqual(["1"]);
    expect([client.take(1), run.proxy.counts.laneFallbacks]).toEqual([["1"], 1]);
  });
});

describe("users", () => {
  test("the anonymous lanes serve no new client after the first password", () => {
    const { run, client, k, change } = start();
    change("ACL SETUSER default >pw", "ACL SETUSER default nopass");
    // As in Redis, a connection that was open before keeps its user.
    expect(run.trace(client, `GET ${k}`)).toEqual(onLanes("nil"));
    run.homeOf(client).break();
    for (const each of [run.connect(), client])
      for (const line of ["PING", `GET ${k}`, `SET ${k} 1`])
        expect(run.trace(each, line)).toEqual(atHome(error("NOAUTH")));
  });

  test("a proxy that requires passwords does so on its lanes too", () => {
    const site = shared();
    site.direct().ask("ACL SETUSER strict on >pw ~* +@all");
    site.scenario.runFor(50);
    const run = new LaneScenario(site, { requiresPassword: true });
    run.routed("AUTH strict pw");
    for (const { sent } of run.lanes) expect(sent).toContain("PASSWORD");
    expect(run.trace(run.connect(), "GET {a}")).toEqual(atHome(error("NOAUTH")));
  });

  test("users share no lane", () => {
    const { run, client, k, change } = start();
    change("ACL SETUSER narrow on >pw ~*warm +@all");
    run.routed("AUTH narrow pw");
    expect(client.ask(`GET ${k}`, "AUTH narrow pw", `GET ${k}`)).toEqual(["nil", "OK", error("NOPERM")]);
    expect(client.ask(`SET ${k} 1`, "RESET")).toEqual([error("NOPERM"), "RESET"]);
    expect(run.trace(client, `GET ${k}`)).toEqual(onLanes("nil"));
  });

  test("a changed password costs one failed login, and its clients go on at home", () => {
    const { run, site, k, change } = start();
    change("ACL SETUSER rotated on >old ~* +@all");
    const client = run.routed("AUTH rotated old");
    change("ACL SETUSER rotated <old >new");
    for (const lane of run.lanes) lane.break();
    const from = site.wires.length;
    for (let turn = 1; turn <= 4; turn += 1) {
      for (const tag of TAGS) expect(run.trace(client, `INCR ${tag}`)).toEqual(atHome(`${turn}`));
      run.runFor(150);
    }
    expect(site.wires.slice(from).filter(({ isLane }) => isLane).length).toBe(1);
    expect(run.log.join()).toMatch(/refuses a shared connection.*rotated.*WRONGPASS/);
    client.ask("AUTH rotated new");
    run.openLanes(client, `GET ${k}`);
  });

  test("a leader that has missed a change of users gets no request", () => {
    const { run, site, client: admin, k, leader, change } = start({}, balancedSite(3));
    change("ACL SETUSER app on >pw ~* +@all");
    const client = run.routed("AUTH app pw");
    site.scenario.isolate(leader);
    expect(admin.ask("ACL SETUSER app -get")).toEqual(["OK"]);
    // The first read precedes the proxy's next view of its own node.
    for (const ms of [0, 50]) {
      run.runFor(ms);
      expect(run.trace(client, `GET ${k}`)).toEqual(atHome(error("NOPERM")));
    }
    expect(leader.node!.map.version).toBeLessThan(run.node.node!.map.version);
  });
});

describe("the state of a connection", () => {
  test("databases and protocols have lanes of their own", () => {
    const { run, client, k } = start();
    const [second, resp3] = [run.routed("SELECT 1"), run.routed("HELLO 3")];
    expect(run.trace(second, `SET ${k} one`)).toEqual(onLanes("OK"));
    for (const each of [client, resp3]) expect(run.trace(each, `GET ${k}`)).toEqual(onLanes("nil"));
    expect([client.received.slice(-5), resp3.received.slice(-3)]).toEqual(["$-1\r\n", "_\r\n"]);
    expect(run.trace(client, "SELECT 1", `GET ${k}`)).toMatchObject({ replies: ["OK", "one"], onLanes: 1 });
  });

  test.each([
    ["WATCH w", "UNWATCH"],
    ["HELLO 3 WITHPORTS, READONLY", "RESET"],
    ["SUBSCRIBE c", "UNSUBSCRIBE c"],
    ["SHERD.STANDBY WRITER", "RESET"],
    ["SELECT 99999", "SELECT 0"],
  ])("a client stays home from %s until %s", (begin, end) => {
    const { run, site, k } = start();
    const [client, direct] = [run.routed("HELLO 3"), site.direct()];
    direct.ask("HELLO 3");
    expect(client.ask(...begin.split(", ")).at(-1)).toBe(direct.ask(...begin.split(", ")).at(-1));
    for (const line of [`GET ${k}`, `SET ${k} 1`, end])
      expect(run.trace(client, line)).toEqual(atHome(...direct.ask(line)));
    run.openLanes(client, `GET ${k}`);
  });

  test("a tracking client hears of writes on lanes to the keys that it has read, or written with NOLOOP", () => {
    const { run, client: writer, k } = start();
    const client = run.routed("HELLO 3");
    client.ask("CLIENT TRACKING ON NOLOOP");
    expect(run.trace(client, `GET ${k}`)).toEqual(atHome("nil"));
    expect(run.trace(client, `SET ${k}own 1`)).toEqual(atHome("OK"));
    for (const key of [k, `${k}own`]) {
      expect(run.trace(writer, `SET ${key} 2`)).toEqual(onLanes("OK"));
      run.runFor(100);
      expect(client.replies).toContain(`>[invalidate [${key}]]`);
    }
  });

  test("EVALSHA_RO finds the source of EVAL_RO, and EVALSHA that of another shard", () => {
    const { run, client, k } = start();
    const shaOf = (source: string) => client.ask(["EVAL", "return redis.sha1hex(ARGV[1])", "0", source])[0]!;
    run.openLanes(client, ["EVAL", "return 0", "1", k]);
    expect(run.trace(client, ["EVAL_RO", "return 1", "1", k])).toEqual(atHome("1"));
    expect(run.trace(client, `EVALSHA_RO ${shaOf("return 1")} 1 ${k}`)).toEqual(atHome("1"));
    client.ask(["EVAL", "return 2", "1", TAGS.find((tag) => tag !== k)!]);
    expect(client.ask(`EVALSHA ${shaOf("return 2")} 1 ${k}`)).toEqual(["2"]);
    expect(client.ask(`EVALSHA ${shaOf("return 3")} 1 ${k}`)).toEqual([error("NOSCRIPT")]);
  });

  test.each([
    ["WAIT 9 200", "2"],
    ["WAITAOF 1 9 200", "[1 2]"],
  ])("%s covers writes on lanes", (wait, reply) => {
    const { run, site, k } = start();
    for (const { clocks } of site.hosts) clocks.isExact = true;
    const client = run.connect();
    const waitMs = () => run.timeOf(() => expect(client.ask(wait)).toEqual([reply]));
    expect(waitMs()).toBeLessThan(50);
    expect(run.trace(client, `SET ${k} 1`)).toEqual(onLanes("OK"));
    expect(waitMs()).toBeGreaterThanOrEqual(200);
  });
});

describe("administration", () => {
  test("CLIENT KILL of a lane closes no client, and that of a home ends its use of lanes", () => {
    const { run, site, client, k, leader, admin } = start();
    const atLeader = site.direct(leader);
    const ids = [...atLeader.ask("CLIENT LIST")[0]!.matchAll(/^id=(\d+) .*name=sherd-lane-\d/gm)];
    for (const [, id] of ids) expect(atLeader.ask(`CLIENT KILL ID ${id}`)).toEqual(["1"]);
    run.runFor(20);
    expect(run.trace(client, `INCR ${k}`)).toEqual(atHome("1"));
    run.openLanes(client, `SET ${k} 1`);
    expect(admin.ask(`CLIENT KILL ID ${client.ask("CLIENT ID")[0]}`)).toEqual(["1"]);
    run.runFor(0.3);
    client.send(`INCR ${k}`);
    run.runFor(100);
    expect([client.isClosed, client.replies, admin.ask(`GET ${k}`)]).toEqual([true, [], ["1"]]);
  });

  test.each(["proxy", "node"])("CLIENT PAUSE through the %s holds the writes of lanes", (through) => {
    const { run, client, k, admin } = start();
    expect((through === "node" ? admin : run.connect()).ask("CLIENT PAUSE 600 WRITE")).toEqual(["OK"]);
    client.send(`INCR ${k}`);
    run.runFor(500);
    expect([client.replies, admin.ask(`GET ${k}`)]).toEqual([[], ["nil"]]);
    expect(client.take(1)).toEqual(["1"]);
    // A hedge may have won, and a detour uses no lanes.
    run.runFor(2_200);
    run.openLanes(client, `SET ${k}x 1`);
    expect(client.ask(`GET ${k}`)).toEqual(["1"]);
  });

  test("`timeout` closes idle clients, but not one that is busy on lanes", () => {
    const { run, client, k, change } = start();
    const idle = run.routed();
    change("CONFIG SET timeout 1");
    onTestFinished(() => void run.site.direct(run.node).ask("CONFIG SET timeout 0"));
    for (let turn = 0; turn < 16; turn += 1) {
      expect(run.trace(client, `GET ${k}`)).toEqual(onLanes("nil"));
      run.runFor(250);
    }
    expect([client.isClosed, idle.isClosed]).toEqual([false, true]);
  });

  test("MONITOR and SLOWLOG of a leader name the client, and a monitored home sees all commands", () => {
    const { run, site, k, leader } = start();
    const clients = ["ann", "bob"].map((name) => run.routed(`CLIENT SETNAME ${name}`));
    const [atLeader, remote, monitor] = [site.direct(leader), site.direct(leader), run.connect()];
    atLeader.ask("CONFIG SET slowlog-log-slower-than 0");
    remote.ask("MONITOR");
    run.runFor(300);
    for (const [at, client] of clients.entries()) expect(run.trace(client, `SET ${k} ${at}`)).toEqual(onLanes("OK"));
    const [slow] = atLeader.ask("SLOWLOG GET 100", "CONFIG SET slowlog-log-slower-than 10000");
    run.runFor(300);
    remote.events!.onClose();
    expect(slow).toContain(`${k} 0] 10.0.0.7:5000 ann]`);
    expect(slow).toContain(`${k} 1] 10.0.0.7:5000 bob]`);
    expect(remote.received).toContain(`[0 10.0.0.7:5000] "SET" "${k}" "1"`);
    monitor.ask("MONITOR");
    for (const key of [`${k}1`, `${k}2`]) {
      expect(run.trace(clients[0]!, `GET ${key}`)).toEqual(atHome("nil"));
      run.runFor(100);
      expect(monitor.received).toContain(`"GET" "${key}"`);
    }
  });
});

describe("limits", () => {
  test("a leader that is short of connections refuses a lane, and gets one when it has room again", () => {
    const { run, site, client, k, leader } = start();
    for (const lane of run.lanes) lane.break();
    run.runFor(5);
    leaveRoom(leader, 1);
    // The proxy does not learn from the views that the leader is crowded.
    site.editReply = (text) => text.replace('"room":"little"', '"room": "ample"');
    const from = site.wires.length;
    for (let turn = 0; turn < 20; turn += 1) {
      expect(run.trace(client, `GET ${k}`)).toEqual(atHome("nil"));
      run.runFor(25);
    }
    expect(site.wires.slice(from).filter(({ isLane }) => isLane).length).toBe(3);
    expect(run.log.join()).toContain("it has too many clients");
    leaveRoom(leader, 1_000);
    run.runFor(400);
    run.openLanes(client, `GET ${k}`);
  });

  test("lanes give their file descriptors to clients, and close when they are idle", () => {
    const run = new LaneScenario(new ProxiedSite(1), { socketsMax: 6 });
    const client = run.routed();
    expect(run.lanes.length).toBe(2);
    run.connect();
    run.runFor(50);
    expect([client.ask("GET k"), client.ask("INCR k"), run.lanes.length]).toEqual([["nil"], ["1"], 1]);
    run.runFor(60_100);
    expect([run.lanes.length, run.proxy.status.lanes]).toEqual([0, 0]);
  });

  test("deep pipelines and scripts delay no small request, and large or long commands go home", () => {
    const { run, site, client, k } = start();
    for (const held of [times(50, () => [`INCR ${k}held`]), [["EVAL", "return 1", "1", `${k}held`]]]) {
      const other = run.connect();
      run.openLanes(other, ...held);
      const lane = site.delayRequest("held", () => other.send(...held));
      expect([lane.isLane, run.trace(client, `SET ${k} 1`)]).toEqual([true, onLanes("OK")]);
      lane.break();
      other.take(held.length);
    }
    for (const line of times(2, () => [
      ["SET", k, "x".repeat(300_000)],
      ["SUNION", `${k}1`, `${k}2`],
    ]))
      expect(run.trace(client, line)).toMatchObject({ onLanes: 0, fallbacks: 0 });
  });

  test("a lane takes no more commands than a node keeps in flight", () => {
    const { run, k, leader } = start();
    const clients = times(70, () => [run.connect()]);
    run.runFor(50);
    const lane = run.lanes.find(({ host, sent }) => host === leader && sent.includes("GET"))!;
    lane.delayed = [];
    for (const client of clients) client.send(...times(16, () => [`GET ${k}full`]));
    run.runFor(50);
    expect(lane.sent.split("full").length - 1).toBe(1_024);
    expect(clients.filter(({ replies }) => replies.length === 16).length).toBe(6);
    lane.break();
  });

  test("a client that does not read pauses no lane, and is charged for its replies", () => {
    const { run, client, k, counts } = start({ bufferBytesMax: 1_500_000 });
    const other = run.routed();
    other.ask(["SET", `${k}big`, "x".repeat(200_000)]);
    client.isReading = false;
    expect(run.trace(client, ...times(9, () => [`GET ${k}big`])).onLanes).toBe(9);
    expect(run.trace(other, `GET ${k}`)).toEqual(onLanes("nil"));
    run.runFor(200);
    expect([client.isClosed, other.isClosed, counts.evictedClients]).toEqual([true, false, 1]);
    expect(run.lanes.some(({ wasPaused }) => wasPaused)).toBe(false);
  });

  test("a large reply sends its client home for a while", () => {
    const { run, client, k, admin } = start();
    admin.ask(["SET", `${k}big`, "x".repeat(300_000)]);
    const { replies, fallbacks } = run.trace(client, `GET ${k}big`);
    expect([replies[0]!.length, fallbacks]).toEqual([300_000, 1]);
    expect(times(70, () => [run.trace(client, `GET ${k}`).onLanes]).join("")).toMatch(/^0{60,}1+$/);
  });
});

describe("leaders and sites", () => {
  test("the requests for a hung leader go home, and later ones to its successor", () => {
    const { run, client, k, leader, counts } = start({}, balancedSite(3));
    const other = run.routed();
    const healthy = TAGS.find((tag) => run.leaderOf(tag) !== leader)!;
    leader.process!.pause();
    client.send(`INCR ${k}`);
    run.runFor(350);
    const lane = run.lanes.find(({ sent }) => sent.includes("INCR"))!;
    expect([counts.laneFallbacks, run.proxy.status.pausedClients]).toEqual([1, 1]);
    expect(run.trace(other, `INCR ${healthy}`)).toEqual(onLanes("1"));
    run.runFor(1_000);
    expect([client.take(1, 0), lane.isClosed]).toEqual([["1"], true]);
    run.openLanes(client, `SET ${k}x 1`);
    leader.process!.resume();
    run.runFor(500);
    expect([client.ask(`GET ${k}`), counts.nodeChanges]).toEqual([["1"], 0]);
  });

  test("the traffic of lanes does not keep a leader from being rebalanced", () => {
    const run = new LaneScenario(balancedSite(3));
    const { scenario } = run.site;
    const client = run.routed();
    scenario.transferLeader(scenario.others(scenario.leader(), run.node)[0]!);
    expect(isBalanced(run.site)).toBe(false);
    const { counts } = run.proxy;
    for (let turn = 0; turn < 100 && !isBalanced(run.site); turn += 1) {
      for (const tag of TAGS) expect(client.ask(...times(8, () => [`GET ${tag}warm`])).join("")).toBe("11111111");
      run.runFor(300);
    }
    expect(isBalanced(run.site)).toBe(true);
    expect(counts.laneCommands / counts.commands).toBeGreaterThan(0.8);
  });

  test("lanes follow a switch of sites, and none opens to a node of another cluster", () => {
    const primary = new ProxiedSite(1);
    const standby = new ProxiedSite(1, {}, primary);
    standby.direct().ask("SHERD.STANDBY BEGIN", "SHERD.STANDBY REPORT 1");
    const run = new LaneScenario(primary, { standby });
    const client = run.routed("SET k primary");
    run.wireWith("GET").break();
    primary.resolved = standby.hosts;
    for (let turn = 0; turn < 3; turn += 1) expect(run.trace(client, "GET k")).toEqual(atHome("primary"));
    primary.resolved = primary.hosts;
    const lane = primary.loseReply("INCR", () => client.send("INCR n"));
    primary.direct().ask("SHERD.STANDBY FENCE", "SHERD.STANDBY DEMOTE");
    standby.direct().ask("CONFIG SET read-only no");
    expect([lane.isLane, client.take(1)]).toEqual([true, [error("INDETERMINATE")]]);
    run.runFor(1_000);
    run.openLanes(client, "SET k standby");
    expect([run.lanes.length, standby.direct().ask("MGET k n")]).toEqual([0, ["[standby nil]"]]);
  });

  test("an open lane is not used once its leader reports a demotion, even if the home has not heard of it", () => {
    const { run, site, client, k, leader } = start();
    expect(run.trace(client, `INCR ${k}`)).toEqual(onLanes("1"));
    // The space keeps the length of the reply.
    site.editReply = (text, { host }) =>
      host === leader ? text.replace('"isDemoted":false', '"isDemoted":true ') : text;
    run.runFor(300);
    expect(run.trace(client, `GET ${k}`)).toEqual(atHome("1"));
  });

  test("lanes find the leaders if a node has listed the addresses in another order", () => {
    const site = shared();
    site.editReply = (text) => text.replace(/("addresses":\[)(\{.*?\}),(.*?)\]/, "$1$3,$2]");
    const { run, client, k } = start({}, site);
    expect(run.trace(client, `INCR ${k}`)).toEqual(onLanes("1"));
  });

  test("a node whose CLIENT PAUSE would not reach the others announces no lanes", () => {
    const { site, leader } = start();
    const node = leader.connections!;
    const { serverInfo } = node;
    const announcesLanes = (): boolean => site.direct(leader).ask("SHERD.VIEW")[0]!.includes('"lanes":');
    expect(announcesLanes()).toBe(true);
    Object.assign(node, { serverInfo: Object.create(serverInfo, { respPortMode: { value: "standalone" } }) });
    onTestFinished(() => void Object.assign(node, { serverInfo }));
    expect(announcesLanes()).toBe(false);
  });

  test.each(["home", "leader"])("no lane is used while the %s does not announce them", (role) => {
    const { run, site, client, k, leader } = start();
    const old = role === "home" ? run.node : leader;
    site.editReply = (text, { host }) => (host === old ? text.replace('"lanes":', '"other":') : text);
    run.runFor(300);
    for (const line of [`INCR ${k}`, `GET ${k}`]) expect(run.trace(client, line)).toEqual(atHome("1"));
    site.editReply = undefined;
    run.runFor(300);
    expect(run.trace(client, `INCR ${k}`)).toEqual(onLanes("2"));
  });
});
