import { expect, test, vi } from "vitest";
import { utf8Bytes } from "../../../base/index.ts";
import { commandsOf, denialOf, parseUser } from "../../../execution/acl/index.ts";
import { arityFits } from "../../../execution/commands/index.ts";
import { NO_WRITER } from "../../../execution/state-machine/index.ts";
import { DeliveryBacklog } from "../../pubsub/index.ts";
import type { FakeClient } from "../testing/fake-client.ts";
import { world } from "../testing/world.ts";
import { concernsKeys } from "./database.ts";

const DENIED = "-NOPERM No permissions to access database";
const IN_SCRIPT = /^-ERR ACL failure in script: No permissions to access database/;
const PASSWORD = "ab".repeat(32);
const ask = (client: FakeClient, line: string) => client.ask(...line.split(" "));

/** The administrator has the key `secret` in database 0. The other client may access the databases 1 and 2. */
function opened(rules = "+@all") {
  const { client: admin, another, node } = world({ shards: 1 });
  ask(admin, "SET secret v");
  expect(ask(admin, `ACL SETUSER b on >${PASSWORD} ~* &* db=2,1 ${rules}`)).toBe("OK");
  const client = another();
  ask(client, `HELLO 3 AUTH b ${PASSWORD}`);
  return { admin, client, another, node };
}

test("every command that concerns keys is denied in another database, and only a few in the user's own", () => {
  const user = parseUser({ name: "b", rules: "on ~* &* db=1 +@all" });
  const allowedElsewhere: string[] = [];
  const deniedInOwn = new Set<string>();
  for (const spec of commandsOf("@all") ?? []) {
    const args = Array.from({ length: Math.abs(spec.arity) - 1 }, () => utf8Bytes("1"));
    expect(arityFits(spec, args.length), spec.name).toBe(true);
    const isDenied = (database: number) => denialOf(user, spec, args, undefined, database)?.reason === "database";
    if (concernsKeys(spec, args) && !isDenied(0)) allowedElsewhere.push(spec.name);
    if (isDenied(1)) deniedInOwn.add(spec.name.replace(/\|.*|(?<=^ft)\..*/, ""));
  }
  expect(allowedElsewhere.sort()).toEqual(["sherd.close", "sherd.open", "swapdb"]);
  expect([...deniedInOwn].sort().join(" ")).toBe(
    "flushall ft sherd.archive sherd.expiry sherd.snapshot sherd.standby sync",
  );
});

test("a connection begins in database 0, where the user may use no keys", () => {
  const { admin, client } = opened();
  for (const line of ["GET secret", "KEYS *", "SCAN 0", "RANDOMKEY", "DBSIZE", "FLUSHDB", "MOVE secret 1", "WATCH k"])
    expect(ask(client, line), line).toBe(DENIED);
  expect(ask(client, "SHERD.AWAIT 1 BLPOP secret 0")).toBe(DENIED);
  expect(ask(client, "PING")).toBe("PONG");
  for (const line of ["SELECT 1", "SET k v", "FLUSHDB"]) expect(ask(client, line)).toBe("OK");
  expect(ask(admin, "KEYS *")).toEqual(["secret"]);
});

test.for(["SELECT 0", "SELECT -0", "SELECT 03", "MOVE k 0", "COPY k j DB 1 REPLACE db 0", "SWAPDB 1 0", "FLUSHALL"])(
  "%s is denied, also in a transaction and in a script",
  (line) => {
    const { admin, client } = opened();
    ask(client, "SELECT 1");
    expect(client.ask("EVAL", "return redis.call(unpack(ARGV))", "0", ...line.split(" "))).toMatch(IN_SCRIPT);
    expect(ask(client, line)).toBe(DENIED);
    for (const before of ["SELECT 1", "MULTI"]) ask(client, before);
    expect(ask(client, line)).toBe(DENIED);
    expect(ask(client, "EXEC")).toMatch(/^-EXECABORT/);
    expect(ask(admin, "KEYS *")).toEqual(["secret"]);
  },
);

test("a transaction, a script and a function may select the user's databases", () => {
  const { admin, client } = opened();
  for (const line of ["MULTI", "SELECT 2", "SET k v"]) ask(client, line);
  expect(ask(client, "EXEC")).toEqual(["OK", "OK"]);
  const body = "function(_, args) redis.call('select', args[1]) return redis.call('get', args[2]) end";
  expect(admin.ask("FUNCTION", "LOAD", `#!lua name=l\nredis.register_function('f', ${body})`)).toBe("l");
  ask(client, "SELECT 1");
  expect(ask(client, "FCALL f 0 2 k")).toBe("v");
  expect(ask(client, "FCALL f 0 0 secret")).toMatch(IN_SCRIPT);
  expect(client.ask("EVAL", "return redis.acl_check_cmd('get', 'k') and 1 or 0", "0")).toBe(1);
});

test("new rules apply to an open connection", () => {
  const { admin, client } = opened();
  ask(client, "SELECT 1");
  ask(admin, "ACL SETUSER b db=2");
  expect(ask(client, "GET k")).toBe(DENIED);
});

test("LIST, GETUSER, DRYRUN and LOG reply as in Valkey", () => {
  const { admin, client } = opened();
  expect(ask(admin, "ACL DRYRUN b GET k")).toBe("User b has no permissions to access database get");
  expect(ask(admin, "ACL DRYRUN b SWAPDB 1 3")).toBe("User b has no permissions to access database 3");
  ask(admin, "SELECT 1");
  expect(ask(admin, "ACL DRYRUN b GET k")).toBe("OK");
  ask(client, "SELECT 3");
  ask(admin, "HELLO 3");
  expect(ask(admin, "ACL LOG 1")).toMatchObject([{ reason: "database", object: "3", username: "b" }]);
  expect(ask(admin, "INFO stats")).toContain("acl_access_denied_db:1\r\n");
  for (const [rule, listed, databases] of [
    ["db=99,3,03", "&* db=3,99 +@all", "db=3,99"],
    ["resetdbs", "&* resetdbs +@all", ""],
    ["alldbs", "&* +@all", "alldbs"],
  ] as const) {
    ask(admin, `ACL SETUSER b ${rule}`);
    expect((ask(admin, "ACL LIST") as string[])[0]).toContain(listed);
    expect(ask(admin, "ACL GETUSER b")).toMatchObject({ databases });
  }
  expect(ask(admin, "ACL SETUSER b db=-1")).toBe(
    "-ERR Error in ACL SETUSER modifier 'db=-1': The provided database ID is out of range",
  );
});

test("the channels of other databases' notifications cannot be used, heard or listed", () => {
  const { admin, client, another, node } = opened();
  const everything = another();
  for (const line of ["SUBSCRIBE __keyspace@0__:secret", "PUBLISH __keyevent@0__:del k"])
    expect(ask(client, line)).toBe(DENIED);
  for (const each of [client, everything]) ask(each, "PSUBSCRIBE *");
  expect(ask(admin, "PUBLISH __keyevent@0__:del secret")).toBe(1);
  expect(ask(admin, "PUBLISH __keyevent@1__:del k")).toBe(2);
  node.iterate();
  expect(client.take()).toEqual([[">", "pmessage", "*", "__keyevent@1__:del", "k"]]);
  expect(everything.take()).toHaveLength(2);
  everything.send("SUBSCRIBE", "__keyspace@0__:secret", "news");
  expect(ask(client, "PUBSUB CHANNELS")).toEqual(["news"]);
});

test("a notification for many subscribers goes through the backlog, and reaches only its database's users", () => {
  const { admin, client, another, node } = opened();
  const others = Array.from({ length: 100 }, () => another());
  for (const each of [client, ...others]) ask(each, "PSUBSCRIBE *");
  const sent = vi.spyOn(DeliveryBacklog.prototype, "add");
  const channels = ["__keyevent@1__:del", "__keyevent@0__:del", "news", "__keyevent@2__:del", "__keyevent@1__:set"];
  admin.pipeline(...channels.map((channel) => ["PUBLISH", channel, "k"]));
  expect(sent).toHaveBeenCalledTimes(channels.length);
  sent.mockRestore();
  node.iterate();
  const heard = (each: FakeClient) => (each.take() as string[][]).map((message) => message.at(-2));
  expect(heard(client)).toEqual(channels.filter((channel) => !channel.includes("@0")));
  for (const each of others) expect(heard(each)).toEqual(channels);
});

const invalidation = (keys: string[] | null) => [">", "invalidate", keys];

test("tracking in the mode BCAST names only the keys of the user's databases", () => {
  const { admin, client, another, node } = opened();
  const everything = another();
  ask(everything, "HELLO 3");
  for (const each of [everything, client]) expect(ask(each, "CLIENT TRACKING ON BCAST")).toBe("OK");
  node.keyChanges.listener?.changed([
    ["secret", NO_WRITER, 0b001],
    ["own", NO_WRITER, 0b100],
    ["both", NO_WRITER, 0b011],
  ]);
  node.iterate();
  expect(client.take()).toEqual([invalidation(["own", "both"])]);
  expect(everything.take()).toEqual([invalidation(["secret", "own", "both"])]);
  node.keyChanges.listener?.changed([["of an unknown database", NO_WRITER]]);
  node.iterate();
  expect(client.take()).toEqual([invalidation(null)]);
  ask(admin, "ACL SETUSER b db=1");
  node.iterate();
  expect(client.take()).toEqual([invalidation(null)]);
});

test.each(["AUTH c p", "HELLO 3 AUTH c p"])("after %s with other databases, BCAST drops the cache", (line) => {
  const { admin, client, node } = opened();
  ask(admin, "ACL SETUSER c on >p +@all db=3");
  ask(client, "CLIENT TRACKING ON BCAST");
  const flushes = (): number => {
    client.send(...line.split(" "));
    node.iterate();
    return client.take().filter((reply) => Array.isArray(reply) && reply[1] === "invalidate").length;
  };
  expect([flushes(), flushes()]).toEqual([1, 0]);
});

test("a tracked key is not invalidated by a key of that name in another user's database", () => {
  const { admin, client, node } = opened();
  const change = (databases: number) => {
    node.keyChanges.listener?.changed([["k", NO_WRITER, databases]]);
    node.answerAll();
    node.iterate();
    return client.take();
  };
  for (const line of ["SELECT 1", "CLIENT TRACKING ON"]) ask(client, line);
  node.manual = true;
  client.send("GET", "k");
  expect(change(0b01)).toEqual([null]);
  node.manual = false;
  expect(change(0b01)).toEqual([]);
  // The client still caches what it has read before it lost the database.
  ask(admin, "ACL SETUSER b db=2");
  expect(change(0b10)).toEqual([invalidation(["k"])]);
});

test("a change in another database does not hide one that has outdated a read in flight", () => {
  const { client, node } = opened();
  for (const line of ["SELECT 1", "CLIENT TRACKING ON"]) ask(client, line);
  node.manual = true;
  client.send("GET", "k");
  for (const databases of [0b10, 0b01]) node.keyChanges.listener?.changed([["k", NO_WRITER, databases]]);
  node.iterate();
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual([null, invalidation(["k"])]);
});

test("a user can be allowed to add keyspace notifications, and nothing else", () => {
  const { admin, client } = opened("+@all -@admin +config|set|notify-keyspace-events");
  ask(admin, "CONFIG SET notify-keyspace-events Kl");
  for (const value of ["Egx", ""]) expect(client.ask("CONFIG", "SET", "notify-keyspace-events", value)).toBe("OK");
  expect(ask(admin, "CONFIG GET notify-keyspace-events")).toEqual(["notify-keyspace-events", "glxKE"]);
  for (const line of ["timeout 1", "notify-keyspace-events A timeout 1", "timeout 1 notify-keyspace-events A"])
    expect(ask(client, `CONFIG SET ${line}`)).toMatch(/^-NOPERM/);
  ask(admin, "ACL SETUSER b -@dangerous");
  expect(ask(client, "CONFIG SET notify-keyspace-events A")).toMatch(/^-NOPERM/);
});

test("a generated password identifies its user, but only if the default user is disabled", () => {
  const { admin, another } = opened();
  const logIn = (line: string) => {
    const client = another();
    const reply = ask(client, line);
    return typeof reply === "string" && reply.startsWith("-WRONGPASS") ? "refused" : ask(client, "ACL WHOAMI");
  };
  ask(admin, "ACL SETUSER root on >weak +@all");
  ask(admin, "AUTH root weak");
  ask(admin, "ACL SETUSER default >other");
  expect(logIn(`AUTH ${PASSWORD}`)).toBe("refused");
  ask(admin, "ACL SETUSER default off");
  expect(logIn(`AUTH ${PASSWORD}`)).toBe("b");
  expect(logIn(`HELLO 2 AUTH default ${PASSWORD}`)).toBe("b");
  expect(logIn(`AUTH root ${PASSWORD}`)).toBe("refused");
  expect(logIn("AUTH weak")).toBe("refused");
  ask(admin, `ACL SETUSER twin on >${PASSWORD} +@all`);
  expect(logIn(`AUTH ${PASSWORD}`)).toBe("refused");
  ask(admin, "ACL SETUSER b off");
  expect(logIn(`AUTH ${PASSWORD}`)).toBe("twin");
});
