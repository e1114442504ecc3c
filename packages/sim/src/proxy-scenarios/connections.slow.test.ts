import { latin1Bytes, META_GROUP } from "sherd/core/base";
import { expect, test, vi } from "vitest";
import { ProxiedSite, ProxyScenario } from "../testing/proxy-scenario.ts";

function start(options = {}) {
  const run = new ProxyScenario(new ProxiedSite(1), options);
  return { run, site: run.site, client: run.connect(), admin: run.site.direct() };
}

test("the next node gets the client's user, protocol, database and names", () => {
  const { run, client, admin } = start();
  admin.ask("ACL SETUSER app on >pw ~* +@all", "ACL SETUSER default off");
  run.runFor(500);
  const fresh = run.connect();
  expect(fresh.ask("SET k 1")[0]).toMatch(/^-NOAUTH/);
  fresh.ask("HELLO 3 AUTH app pw SETNAME worker", "SELECT 5", "CLIENT SETINFO LIB-NAME lib", "SET k five");
  expect(client.isClosed).toBe(true);
  run.killNode();
  expect(fresh.ask("GET k", "CLIENT INFO")).toEqual([
    "five",
    expect.stringMatching(/name=worker .*db=5 .*user=app .*resp=3 lib-name=lib /),
  ]);
});

test("a client whose password no longer works is closed before any command is sent", () => {
  const { run, site, client, admin } = start();
  admin.ask("ACL SETUSER app on >old ~* +@all");
  run.runFor(500);
  client.ask("AUTH app old");
  const wire = site.loseReply("INCR", () => client.send("INCR n", "DBSIZE", "SET as-default 1"));
  admin.ask("ACL SETUSER app resetpass >new");
  run.runFor(500);
  wire.break();
  expect(client.take(3)).toEqual(["1"]);
  expect([client.isClosed, admin.ask("EXISTS as-default")]).toEqual([true, ["0"]]);
});

test("a node that does not know a new user yet does not end that user's connection", () => {
  const { run, site, client } = start();
  const { scenario, network } = site;
  const lagging = scenario.others(run.node, scenario.leaderOf(META_GROUP))[0]!;
  scenario.isolate(lagging);
  expect([client.ask("ACL SETUSER app on >pw ~* +@all"), client.ask("AUTH app pw")]).toEqual([["OK"], ["OK"]]);
  const wire = site.loseReply("INCR", () => client.send("INCR n"));
  const { dial } = network;
  const spy = vi.spyOn(network, "dial").mockImplementation((_name, ...rest) => dial(lagging.name, ...rest));
  wire.break();
  run.runFor(300);
  expect(site.wires.some(({ host, sent }) => host === lagging && sent.includes("AUTH"))).toBe(true);
  spy.mockRestore();
  expect([client.take(1), client.ask("ACL WHOAMI")]).toEqual([["1"], ["app"]]);
});

test("a client whose SELECT has failed never reaches another database", () => {
  const { run, client } = start();
  expect(client.ask("SELECT 99", "SET k 1").map((reply) => reply.slice(0, 4))).toEqual(["-ERR", "-ERR"]);
  run.killNode();
  expect(client.isClosed).toBe(true);
});

test("with requiresPassword, a client cannot use a user without one", () => {
  const { run, client, admin } = start({ requiresPassword: true });
  admin.ask("ACL SETUSER app on >pw ~* +@all");
  run.runFor(500);
  const replies = client.ask("SET k 1", "AUTH default x", "AUTH app pw", "SET k 1", "RESET", "GET k");
  expect(replies.map((reply) => reply.split(" ")[0])).toEqual([
    "-NOAUTH",
    "-WRONGPASS",
    "OK",
    "OK",
    "RESET",
    "-NOAUTH",
  ]);
});

test("a client that has not authenticated cannot make the proxy buffer a large command", () => {
  const { run, client } = start({ requiresPassword: true });
  run.runFor(10);
  client.events!.onData(latin1Bytes("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000000\r\n"));
  expect([client.take(1), client.isClosed]).toEqual([["-ERR Protocol error: unauthenticated bulk length"], true]);
});

test.each([["2"], ["3"]])("a subscriber is closed when its node is lost (RESP%s)", (protocol) => {
  const { run, client, admin } = start();
  client.ask(`HELLO ${protocol}`);
  client.send("SUBSCRIBE a b", "PSUBSCRIBE p*", "PING");
  client.take(4);
  admin.ask("PUBLISH a hello");
  expect(client.take(1)[0]).toMatch(/\[message a hello\]$/);
  const former = run.connect();
  former.ask("SUBSCRIBE a", "UNSUBSCRIBE", "RPUSH list message a b", "LRANGE list 0 -1");
  run.killNode();
  expect([client.isClosed, former.isClosed]).toEqual([true, false]);
});

test("a subscriber gets the reply to its write before it is closed", () => {
  const { site, client } = start();
  client.ask("HELLO 3", "SUBSCRIBE a");
  site.loseReply("INCR", () => client.send("INCR n", "DBSIZE")).break();
  expect([client.take(2), client.isClosed]).toEqual([["1"], true]);
});

test("a monitor gets its lines, and is closed when its node is lost", () => {
  const { run, client } = start();
  client.ask("MONITOR");
  run.connect().ask("SET k 1");
  expect(client.take(1)[0]).toContain('"SET" "k" "1"');
  run.killNode();
  expect(client.isClosed).toBe(true);
});

test("a caching client is told to drop its cache, and is tracked again", () => {
  const { run, site, client } = start();
  client.ask("HELLO 3", "CLIENT TRACKING ON BCAST PREFIX user:");
  run.killNode();
  expect(new Set(client.replies.splice(0))).toEqual(new Set([">[invalidate nil]"]));
  site.direct().ask("SET user:1 x");
  expect(client.take(1)).toEqual([">[invalidate [user:1]]"]);
});

test("a caching client hears only of the keys in its user's database, also after a swap and across shards", () => {
  const run = new ProxyScenario(new ProxiedSite(3));
  const admin = run.site.direct();
  admin.ask("ACL SETUSER app on >pw ~* +@all db=0", "SWAPDB 0 1");
  run.runFor(500);
  const client = run.connect();
  expect(client.ask("HELLO 3 AUTH app pw", "CLIENT TRACKING ON BCAST").at(-1)).toBe("OK");
  admin.ask("SELECT 1", "SET secret 1", "MSET {a}secret 1 {b}secret 1");
  admin.ask("SELECT 0", "SET own 1", "MSET {a}own 1 {b}own 1");
  admin.ask("MULTI", "SWAPDB 0 1", "SELECT 1", "MSET {a}secret 2 {b}secret 2", "EXEC");
  run.runFor(500);
  expect(new Set(client.replies.join().match(/(\{.\})?(own|secret)/g))).toEqual(new Set(["own", "{a}own", "{b}own"]));
});

test("a read whose CLIENT CACHING was lost is followed by an invalidation", () => {
  const { run, site, client } = start();
  client.ask("HELLO 3", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES");
  site.wires.at(-1)!.break();
  run.runFor(100);
  client.replies.length = 0;
  client.send("GET k");
  expect(client.take(2)).toEqual(["nil", ">[invalidate nil]"]);
});

test.each(["Lettuce", "node-redis", ""])("a client that cannot be told to drop its cache is closed (%s)", (library) => {
  const { run, client } = start();
  const [redirected, target] = [run.connect(), run.connect()];
  client.ask("HELLO 3", ...(library === "" ? [] : [`CLIENT SETINFO LIB-NAME ${library}`]), "CLIENT TRACKING ON");
  expect(redirected.ask(`CLIENT TRACKING ON REDIRECT ${target.ask("CLIENT ID")[0]}`)).toEqual(["OK"]);
  run.killNode();
  expect([client.isClosed, redirected.isClosed]).toEqual([true, true]);
});

test("caches are dropped when no node answers, although the proxy stays with its node", () => {
  const { run, site, client } = start();
  const [lettuce, plain] = [run.connect(), run.connect()];
  client.ask("HELLO 3", "CLIENT SETINFO LIB-NAME redis-py", "CLIENT TRACKING ON", "GET k");
  lettuce.ask("HELLO 3", "CLIENT SETINFO LIB-NAME Lettuce", "CLIENT TRACKING ON");
  for (const wire of site.wires) wire.isDeaf = true;
  site.onWrite = (wire) => {
    wire.isDeaf = true;
  };
  site.direct().ask("SET k new");
  run.runFor(2_000);
  expect([client.replies, client.isClosed, lettuce.isClosed]).toEqual([[">[invalidate nil]"], false, true]);
  expect([plain.replies, plain.isClosed, run.proxy.counts.nodeChanges]).toEqual([[], false, 0]);
});

test("CLIENT KILL closes the client after its write is resolved, but a reset of its connection does not", () => {
  const { run, site, client, admin } = start();
  const [idle, reset] = [run.connect(), run.connect()];
  const ids = [client, idle].map((each) => each.ask("CLIENT ID")[0]);
  reset.ask("ECHO reset");
  site.wires.find(({ sent }) => sent.includes("reset"))!.break();
  const wire = site.loseReply("INCR", () => client.send("INCR n"));
  wire.isDeaf = false;
  for (const id of ids) expect(admin.ask(`CLIENT KILL ID ${id}`)).toEqual(["1"]);
  run.runFor(200);
  expect([client.replies, client.isClosed, idle.isClosed, reset.ask("GET n")]).toEqual([["1"], true, true, ["1"]]);
});

test("a connection that never opens is replaced", () => {
  const { run, site } = start();
  const silent = { remote: "nowhere", write: () => true, pause() {}, resume() {}, close() {} };
  vi.spyOn(site.network, "dial").mockReturnValueOnce(silent);
  expect(run.connect().ask("INCR n")).toEqual(["1"]);
});

test("CLIENT PAUSE is not taken for a hang", () => {
  const { run, client, admin } = start();
  admin.ask("CLIENT PAUSE 3000 ALL");
  expect(client.ask("INCR n")).toEqual(["1"]);
  expect(run.proxy.counts.nodeChanges).toBe(0);
});

test("CLIENT REPLY suppresses replies, also across a lost node", () => {
  const { run, client } = start();
  client.send("CLIENT REPLY SKIP", "INCR n", "INCR n", "CLIENT REPLY OFF", "INCR n");
  expect(client.take(1)).toEqual(["2"]);
  run.killNode();
  client.send("INCR n", "CLIENT REPLY ON", "GET n");
  expect(client.take(2)).toEqual(["OK", "4"]);
});

test("inline commands, QUIT and refused commands work as on a node", () => {
  const { client } = start();
  client.events!.onData(
    latin1Bytes('set k "a b"\r\nget k\r\nsherd.view\r\nmulti\r\nsherd.once 1 1 1 exec\r\nexec\r\nquit\r\nget k\r\n'),
  );
  expect(client.take(8).map((reply) => reply.slice(0, 27))).toEqual([
    "OK",
    "a b",
    "-ERR this is a sherd proxy,",
    "OK",
    "-ERR this is a sherd proxy,",
    "-EXECABORT Transaction disc",
    "OK",
  ]);
});

test("clients beyond the proxy's limit or that of all nodes are refused at once", () => {
  const { run, site, client } = start({ clientsMax: 2 });
  client.ask("PING");
  site.direct().ask("CONFIG SET maxclients 1");
  const second = run.connect();
  expect(run.connect().events).toBeUndefined();
  expect([second.take(1), second.isClosed]).toEqual([["-ERR max number of clients reached"], true]);
});

test("a client that does not read is paused, and is the one that is closed when the buffers are full", () => {
  const { run, client } = start({ bufferBytesMax: 4_000_000 });
  const other = run.connect();
  client.ask(["SET", "big", "x".repeat(200_000)]);
  client.isReading = false;
  client.send(...Array.from({ length: 10 }, () => ["GET big", "WAIT 0 0"]).flat(), "SET after 1");
  run.runFor(1_000);
  expect([client.isClosed, other.ask("GET after")]).toEqual([false, ["nil"]]);
  // A client may write its whole pipeline before it reads, so its input is still accepted.
  for (let chunk = 0; chunk < 20; chunk += 1) client.send(["ECHO", "x".repeat(200_000)]);
  expect(client.isPaused).toBe(false);
  run.runFor(200);
  expect([client.isClosed, other.ask("PING"), run.proxy.counts.evictedClients]).toEqual([true, ["PONG"], 1]);
});

test("the input of a client is paused while no node answers", () => {
  const { run, site, client } = start();
  client.ask("PING");
  for (const host of site.hosts) host.process!.pause();
  for (let chunk = 0; chunk < 10; chunk += 1) client.send(["SET", "k", "x".repeat(150_000)]);
  expect(client.isPaused).toBe(true);
  run.runFor(2_000);
  for (const host of site.hosts) host.process!.resume();
  expect([new Set(client.take(10)), client.isPaused]).toEqual([new Set(["OK"]), false]);
});
