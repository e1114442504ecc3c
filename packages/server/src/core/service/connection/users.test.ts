import { expect, test } from "vitest";
import {
  AUTH_FAILURES_MAX,
  KEY_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  USER_RULES_BYTES_MAX,
  utf8Bytes,
} from "../../base/index.ts";
import { testSecrets } from "../../execution/acl/testing/rules.ts";
import { integer } from "../../execution/commands/index.ts";
import { UNAUTHENTICATED_ARG_BYTES_MAX } from "../../execution/resp/input-limits.ts";
import { encodeKeyOffer, KEY_WAIT, NO_WRITER } from "../../execution/state-machine/index.ts";
import { CLIENTS_CHECK_MS, UNAUTHENTICATED_MS_MAX } from "./client-reaper.ts";
import { Connections } from "./connections.ts";
import { FakeClient, testServerInfo } from "./testing/fake-client.ts";
import { FakeNode } from "./testing/fake-node.ts";
import { readBefore } from "./testing/world.ts";

const NOT_IN = "-NOAUTH Authentication required.";
const WRONG = "-WRONGPASS invalid username-password pair or user is disabled.";

function start(...users: string[]): { node: FakeNode; connect: () => FakeClient; admin: FakeClient } {
  const node = new FakeNode({ nodes: [{ clusterPort: 7379 }, { clusterPort: 7380 }], shards: 1 });
  const connections = new Connections(node, testServerInfo);
  const admin = new FakeClient(connections);
  for (const user of users) expect(admin.ask("ACL", "SETUSER", ...user.split(" "))).toBe("OK");
  return { node, connect: () => new FakeClient(connections), admin };
}

/** A client that is authenticated as Alice. */
function alice(rules: string): ReturnType<typeof start> & { client: FakeClient } {
  const world = start(`alice on >pw ${rules}`);
  const client = world.connect();
  expect(client.ask("AUTH", "alice", "pw")).toBe("OK");
  return { ...world, client };
}

test("without users, every client is the default user and has all permissions", () => {
  const client = start().connect();
  expect(client.ask("ACL", "WHOAMI")).toBe("default");
  expect(client.ask("ACL", "LIST")).toEqual(["user default on nopass ~* &* +@all"]);
  expect(client.ask("SET", "a", "1")).toBe("OK");
  expect(client.ask("AUTH", "anything")).toMatch(/^-ERR AUTH <password> called without any password configured/);
  expect(client.ask("AUTH", "default", "anything")).toBe("OK");
  expect(client.ask("AUTH", "nobody", "anything")).toBe(WRONG);
});

test("once the default user has a password, a connection must authenticate", () => {
  const { connect } = start("default >secret");
  const client = connect();
  for (const command of [["GET", "a"], ["NOSUCH"], ["PING"], ["MULTI"], ["ACL", "WHOAMI"], ["WATCH", "a"]]) {
    expect(client.ask(...command), command.join(" ")).toBe(NOT_IN);
  }
  expect(client.ask("HELLO", "3")).toMatch(/^-NOAUTH HELLO must be called with the client already authenticated/);
  expect(client.ask("HELLO", "3", "AUTH", "default", "wrong")).toBe(WRONG);
  expect(client.ask("AUTH", "wrong")).toBe(WRONG);
  expect(client.ask("AUTH", "secret")).toBe("OK");
  expect(client.ask("PING")).toBe("PONG");
  expect(client.ask("RESET")).toBe("RESET");
  expect(client.ask("PING")).toBe(NOT_IN);
  expect(client.ask("HELLO", "3", "AUTH", "default", "secret", "SETNAME", "me")).toMatchObject({ proto: 3 });
  expect(client.ask("CLIENT", "GETNAME")).toBe("me");
});

test("an unauthenticated client has smaller input limits than an authenticated one", () => {
  const { connect } = start("default >secret");
  const many = connect();
  expect(many.ask("MSET", ...Array.from({ length: 10 }, () => "x"))).toBe(
    "-ERR Protocol error: unauthenticated multibulk length",
  );
  expect(many.closed).toBe(true);
  const large = connect();
  large.sendRaw(`*2\r\n$4\r\nAUTH\r\n$${UNAUTHENTICATED_ARG_BYTES_MAX + 1}\r\n`);
  expect(large.take()).toEqual(["-ERR Protocol error: unauthenticated bulk length"]);
  expect(large.closed).toBe(true);
  const known = connect();
  known.pipeline(["AUTH", "secret"], ["SET", "a", "x".repeat(UNAUTHENTICATED_ARG_BYTES_MAX + 1)]);
  expect(known.take()).toEqual(["OK", "OK"]);
});

test("when connections are scarce, unauthenticated clients are disconnected", () => {
  const node = new FakeNode({ shards: 1 });
  let wallMs = 1_000_000;
  const connections = new Connections(node, { ...testServerInfo, wallMs: () => wallMs });
  const admin = new FakeClient(connections);
  expect(admin.ask("CONFIG", "SET", "maxclients", "4")).toBe("OK");
  expect(admin.ask("ACL", "SETUSER", "default", ">secret")).toBe("OK");
  const known = new FakeClient(connections);
  expect(known.ask("AUTH", "secret")).toBe("OK");
  const unauthenticated = [new FakeClient(connections)];
  wallMs += UNAUTHENTICATED_MS_MAX;
  node.tick(CLIENTS_CHECK_MS);
  // Connections are not scarce yet.
  expect(unauthenticated[0]?.destroyed).toBe(false);
  unauthenticated.push(new FakeClient(connections));
  node.tick(2 * CLIENTS_CHECK_MS);
  expect(unauthenticated.map(({ destroyed }) => destroyed)).toEqual([true, false]);
  expect([admin.destroyed, known.destroyed]).toEqual([false, false]);
});

test("a client that connected before the password was set stays authenticated", () => {
  const { admin, connect } = start();
  const before = connect();
  expect(admin.ask("ACL", "SETUSER", "default", ">secret")).toBe("OK");
  expect(before.ask("PING")).toBe("PONG");
  expect(connect().ask("PING")).toBe(NOT_IN);
});

test("a HELLO whose last argument is invalid does not authenticate", () => {
  const client = start("alice on >pw +@all ~*", "default >secret").connect();
  expect(client.ask("HELLO", "3", "AUTH", "alice", "pw", "NOSUCH")).toMatch(/^-ERR Syntax error in HELLO/);
  expect(client.ask("PING")).toBe(NOT_IN);
});

test("denied commands, subcommands and keys are rejected without effect", () => {
  const { client, node } = alice("~app:* +@all -@dangerous -del +client|id");
  expect(client.ask("SET", "app:1", "x")).toBe("OK");
  expect(client.ask("SET", "other", "x")).toBe("-NOPERM No permissions to access a key");
  expect(client.ask("DEL", "app:1")).toBe("-NOPERM User alice has no permissions to run the 'del' command");
  expect(client.ask("CLIENT", "ID")).toEqual(expect.any(Number));
  expect(client.ask("CLIENT", "LIST")).toBe("-NOPERM User alice has no permissions to run the 'client|list' command");
  expect(client.ask("CONFIG", "GET", "*")).toBe(
    "-NOPERM User alice has no permissions to run the 'config|get' command",
  );
  expect(client.ask("ACL", "LIST")).toBe("-NOPERM User alice has no permissions to run the 'acl|list' command");
  expect(client.ask("ACL", "WHOAMI")).toBe("alice");
  expect(client.ask("NOSUCH")).toMatch(/^-ERR unknown command/);
  expect(client.ask("GET")).toMatch(/^-ERR wrong number of arguments/);
  expect(client.ask("WATCH", "other")).toBe("-NOPERM No permissions to access a key");
  expect(client.ask("MGET", "app:{1}", "o{app:1}")).toBe("-NOPERM No permissions to access a key");
  expect([...node.rows.keys()]).toEqual(["app:1"]);
});

test("subcommands that run on a shard have rules of their own", () => {
  const { client } = alice("~a +object|encoding +set");
  client.ask("SET", "a", "1");
  expect(client.ask("OBJECT", "ENCODING", "a")).toBe("int");
  expect(client.ask("OBJECT", "ENCODING", "b")).toBe("-NOPERM No permissions to access a key");
  expect(client.ask("OBJECT", "REFCOUNT", "a")).toBe(
    "-NOPERM User alice has no permissions to run the 'object|refcount' command",
  );
});

test("reading and writing are two permissions", () => {
  const { client } = alice("%R~r{1}* %W~w{1}* ~b{1} +@all");
  const no = "-NOPERM No permissions to access a key";
  expect(client.ask("SET", "r{1}", "x")).toBe(no);
  expect(client.ask("SET", "w{1}", "x")).toBe("OK");
  expect(client.ask("GET", "w{1}")).toBe(no);
  // The reply is the old value.
  expect(client.ask("SET", "w{1}", "x", "GET")).toBe(no);
  expect(client.ask("SET", "b{1}", "x", "get")).toBe(null);
  expect(client.ask("GETSET", "w{1}", "x")).toBe(no);
  expect(client.ask("EXISTS", "w{1}", "r{1}")).toBe(1);
  expect(client.ask("COPY", "r{1}", "w{1}2")).toBe(0);
  expect(client.ask("COPY", "w{1}", "b{1}")).toBe(no);
  expect(client.ask("BITFIELD", "r{1}", "GET", "u8", "0")).toEqual([0]);
  expect(client.ask("BITFIELD", "r{1}", "SET", "u8", "0", "1")).toBe(no);
  expect(client.ask("INCR", "w{1}")).toBe(no);
});

test("inside MULTI: refused when it is queued, and EXEC runs nothing", () => {
  const { client, node } = alice("~{a}* +@all -del");
  expect(client.ask("MULTI")).toBe("OK");
  expect(client.ask("SET", "{a}1", "x")).toBe("QUEUED");
  expect(client.ask("DEL", "{a}1")).toMatch(/^-NOPERM User alice/);
  expect(client.ask("EXEC")).toBe("-EXECABORT Transaction discarded because of previous errors.");
  expect(node.rows.size).toBe(0);
});

test("rules that change between MULTI and EXEC end the transaction; those of another user do not", () => {
  const { client, admin, node } = alice("~* +@all");
  client.ask("MULTI");
  client.ask("SET", "a", "x");
  expect(admin.ask("ACL", "SETUSER", "bob", "on", ">pw")).toBe("OK");
  expect(client.ask("EXEC")).toEqual(["OK"]);
  client.ask("MULTI");
  client.ask("SET", "a", "y");
  expect(admin.ask("ACL", "SETUSER", "alice", "-set")).toBe("OK");
  expect(client.ask("EXEC")).toMatch(/^-EXECABORT Transaction discarded because of: NOPERM ACLs rules changed/);
  expect(client.ask("GET", "a")).toBe("x");
  expect(node.executed.filter((name) => name === "exec")).toHaveLength(1);
});

test("changed rules apply from the next command; clients of a deleted or disabled user are closed", () => {
  const { client, admin, connect, node } = alice("~* +@all");
  const second = connect();
  expect(second.ask("AUTH", "alice", "pw")).toBe("OK");
  expect(admin.ask("ACL", "SETUSER", "alice", "-set")).toBe("OK");
  expect(client.ask("SET", "a", "1")).toMatch(/^-NOPERM User alice/);
  expect(admin.ask("ACL", "SETUSER", "alice", "off")).toBe("OK");
  node.iterate();
  expect([client.closed, second.closed, admin.closed]).toEqual([true, true, false]);
  expect(connect().ask("AUTH", "alice", "pw")).toBe(WRONG);
});

test("a client that deletes its own user gets the reply, and is then closed", () => {
  const { client, node } = alice("~* +@all");
  client.pipeline(["ACL", "DELUSER", "alice", "nobody"], ["SET", "a", "1"]);
  node.iterate();
  expect(client.take()).toEqual([1]);
  expect(client.closed).toBe(true);
  expect(node.rows.size).toBe(0);
});

test.each(["MONITOR", "CLIENT TRACKING ON BCAST"])(
  "a client that is behind with the output of %s gets no more once its user is deleted",
  (command) => {
    const { node, client, admin } = alice("~* +@all");
    client.pipeline(["HELLO", "3"], command.split(" "));
    client.slow = true;
    const write = (key: string): void => {
      admin.ask("SET", key, "v");
      node.keyChanges.listener?.changed([[key, NO_WRITER]]);
      node.iterate();
    };
    // The socket's window fills, so that the rest of the output is queued in the connection.
    for (let n = 0; client.connection.retainedBytes === 0; n += 1) write(String(n).padEnd(32_000, "x"));
    admin.ask("ACL", "DELUSER", "alice");
    node.iterate();
    write("secret");
    client.take();
    client.catchUp();
    node.iterate();
    expect([JSON.stringify(client.take()).includes("secret"), client.closed]).toEqual([false, true]);
  },
);

test("a connection is closed after too many wrong passwords", () => {
  const { connect, node } = start("default >secret");
  const client = connect();
  for (let n = 0; n < AUTH_FAILURES_MAX; n += 1) {
    expect(client.closed).toBe(false);
    expect(client.ask("AUTH", `guess ${n}`)).toBe(WRONG);
  }
  expect(client.closed).toBe(true);
  expect(JSON.stringify(node.warnings)).not.toContain("guess");
  expect(node.warnings[0]).toMatchObject({ user: "default", address: "127.0.0.1" });
});

test("SETUSER says what is wrong, changes nothing, and quotes no password", () => {
  const { admin } = start("alice on >pw");
  const before = admin.ask("ACL", "LIST");
  expect(admin.ask("ACL", "SETUSER", "alice", "off", "+nosuch")).toBe(
    "-ERR Error in ACL SETUSER modifier '+nosuch': Unknown command or category name in ACL",
  );
  expect(admin.ask("ACL", "SETUSER", "alice", "<secret")).toBe(
    "-ERR Error in ACL SETUSER modifier '<': The password you are trying to remove from the user does not exist",
  );
  expect(admin.ask("ACL", "SETUSER", "alice", "on", "secret")).toBe(
    "-ERR Error in ACL SETUSER modifier '(redacted)': Syntax error (modifier 2)",
  );
  expect(admin.ask("ACL", "SETUSER", "alice", "sherd-promotion-check")).toContain("'sherd-promotion-check'");
  expect(admin.ask("ACL", "SETUSER", "a b", "on")).toBe("-ERR Usernames can't contain spaces or null characters");
  expect(admin.ask("ACL", "LIST")).toEqual(before);
});

test("GETUSER, USERS, DELUSER, CAT, GENPASS, SAVE, LOAD", () => {
  const { admin } = start("alice on >pw ~a* %R~b &c +@read -get");
  const hash = testSecrets.sha256Hex(utf8Bytes("pw"));
  admin.ask("HELLO", "3");
  expect(admin.ask("ACL", "GETUSER", "alice")).toMatchObject({
    passwords: [hash],
    commands: "-@all +@read -get",
    keys: "~a* %R~b",
    channels: "&c",
    selectors: [],
  });
  expect(admin.ask("ACL", "GETUSER", "nobody")).toBe(null);
  expect(admin.ask("ACL", "USERS")).toEqual(["alice", "default"]);
  expect(admin.ask("ACL", "DELUSER", "alice", "nobody")).toBe(1);
  expect(admin.ask("ACL", "DELUSER", "alice")).toBe(0);
  expect(admin.ask("ACL", "DELUSER", "default")).toBe("-ERR The 'default' user cannot be removed");
  expect(admin.ask("ACL", "CAT")).toContain("dangerous");
  expect(admin.ask("ACL", "CAT", "bitmap")).toContain("setbit");
  expect(admin.ask("ACL", "CAT", "nosuch")).toBe("-ERR Unknown category 'nosuch'");
  expect(admin.ask("ACL", "GENPASS")).toMatch(/^[0-9a-f]{64}$/);
  expect(admin.ask("ACL", "GENPASS", "5")).toMatch(/^[0-9a-f]{2}$/);
  for (const bits of ["0", "4097"]) expect(admin.ask("ACL", "GENPASS", bits)).toMatch(/^-ERR ACL GENPASS argument/);
  expect(admin.ask("ACL", "SAVE")).toBe("OK");
  expect(admin.ask("ACL", "LOAD")).toMatch(/^-ERR users are stored in the cluster/);
});

test("DRYRUN tells what would be refused", () => {
  const { admin } = start("alice ~a* +get +client|id");
  const dryRun = (...command: string[]): unknown => admin.ask("ACL", "DRYRUN", "alice", ...command);
  expect(dryRun("get", "a1")).toBe("OK");
  expect(dryRun("get", "b")).toBe("User alice has no permissions to access the 'b' key");
  expect(dryRun("set", "a", "1")).toBe("User alice has no permissions to run the 'set' command");
  expect(dryRun("client", "id")).toBe("OK");
  expect(dryRun("client", "list")).toBe("User alice has no permissions to run the 'client|list' command");
  expect(dryRun("nosuch", "x")).toBe("-ERR Command 'nosuch' not found");
  expect(dryRun("get")).toBe("-ERR wrong number of arguments for 'get' command");
  expect(admin.ask("ACL", "DRYRUN", "nobody", "get", "a")).toBe("-ERR User 'nobody' not found");
});

test("ACL LOG records denials, and counts repeated ones in one entry", () => {
  const { admin, client } = alice("~a +@all -del");
  for (let n = 0; n < 3; n += 1) client.ask("DEL", "a");
  client.ask("GET", "b");
  client.ask("AUTH", "alice", "wrong");
  const entries = admin.ask("ACL", "LOG") as unknown[][];
  const field = (entry: unknown[] | undefined, name: string): unknown => entry?.[entry.indexOf(name) + 1];
  expect(entries.map((entry) => [field(entry, "reason"), field(entry, "object"), field(entry, "count")])).toEqual([
    ["auth", "AUTH", 1],
    ["key", "b", 1],
    ["command", "del", 3],
  ]);
  expect(field(entries[0], "username")).toBe("alice");
  expect(admin.ask("ACL", "LOG", "1")).toHaveLength(1);
  expect(admin.ask("ACL", "LOG", "RESET")).toBe("OK");
  expect(admin.ask("ACL", "LOG")).toEqual([]);
});

test("a name longer than any key or channel is denied without a comparison, and ACL LOG keeps its beginning only", () => {
  // Matching such a name against this pattern would take most of a minute.
  const slow = `*${"a".repeat(500)}b*`;
  const { client, admin } = alice(`+@all ~${slow} &${slow}`);
  const long = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX - 1_000).fill(0x61);
  expect(client.ask("GET", long)).toBe("-NOPERM No permissions to access a key");
  expect(client.ask("PUBLISH", long, "x")).toBe("-NOPERM No permissions to access a channel");
  const log = admin.ask("ACL", "LOG") as unknown[][];
  const objects = log.map((entry) => entry[entry.indexOf("object") + 1] as string);
  expect(objects.map(({ length }) => length)).toEqual([KEY_BYTES_MAX, KEY_BYTES_MAX]);
});

test("a held SHERD.OPEN is checked again with the key that the client sent", () => {
  const { client, admin, connect, node } = alice("~* +@all");
  node.reply = ({ spec }) => (spec.name === "client-session.open" ? { type: "integer", value: 7 } : undefined);
  const denied = connect();
  expect(denied.ask("AUTH", "alice", "pw")).toBe("OK");
  expect(admin.ask("CLIENT", "PAUSE", "100000", "WRITE")).toBe("OK");
  client.send("SHERD.OPEN", "app:1", "5");
  denied.send("SHERD.OPEN", "other", "5");
  expect(admin.ask("ACL", "SETUSER", "alice", "resetkeys", "~app:*")).toBe("OK");
  expect(admin.ask("CLIENT", "UNPAUSE")).toBe("OK");
  node.iterate();
  expect(client.take()).toEqual([7]);
  expect(denied.take()).toEqual([expect.stringMatching(/^-NOPERM/)]);
});

test("commands held by CLIENT PAUSE are checked against the rules at the time they run", () => {
  const { client, admin, connect, node } = alice("~* &* +@all");
  const others = [connect(), connect(), connect(), connect()] as const;
  for (const other of others) expect(other.ask("AUTH", "alice", "pw")).toBe("OK");
  const [allowed, transaction, published, watching] = others;
  transaction.pipeline(["MULTI"], ["SET", "t", "1"]);
  expect(transaction.take()).toEqual(["OK", "QUEUED"]);
  expect(admin.ask("CLIENT", "PAUSE", "100000", "ALL")).toBe("OK");
  client.pipeline(["SET", "a", "1"], ["PING"]);
  allowed.send("GET", "a");
  transaction.send("EXEC");
  published.send("PUBLISH", "news", "x");
  watching.pipeline(["WATCH", "a"], ["MULTI"], ["GET", "a"], ["EXEC"]);
  // The change comes from another node, because the pause also holds ACL here.
  const rules = "on nopass ~* &* +@all -set -publish -watch";
  node.changeUsers(
    () => [{ name: "alice", rules }],
    () => {},
  );
  expect(admin.ask("CLIENT", "UNPAUSE")).toBe("OK");
  node.iterate();
  expect(client.take()).toEqual(["-NOPERM User alice has no permissions to run the 'set' command", "PONG"]);
  expect(allowed.take()).toEqual([null]);
  expect(transaction.take()).toEqual([expect.stringMatching(/^-EXECABORT .* NOPERM ACLs rules changed/)]);
  expect(published.take()).toEqual(["-NOPERM User alice has no permissions to run the 'publish' command"]);
  expect(watching.take()).toEqual([
    "-NOPERM User alice has no permissions to run the 'watch' command",
    "OK",
    "QUEUED",
    [null],
  ]);
  expect([...node.rows.keys()]).toEqual([]);
});

test("a held command is checked again, and does not run if its user was deleted", () => {
  const { client, admin, connect, node } = alice("~* +@all");
  const second = connect();
  expect(second.ask("AUTH", "alice", "pw")).toBe("OK");
  node.manual = true;
  client.pipeline(["GET", "a"], ["SET", "a", "1"]);
  second.pipeline(["GET", "a"], ["SET", "a", "2"]);
  expect(node.waiting.map(({ spec }) => spec.name)).toEqual(["get", "get"]);
  expect(admin.ask("ACL", "SETUSER", "alice", "resetkeys", "~b")).toBe("OK");
  node.answer();
  node.iterate();
  expect(client.take()).toEqual([null, "-NOPERM No permissions to access a key"]);
  expect(admin.ask("ACL", "DELUSER", "alice")).toBe(1);
  node.answerAll();
  node.iterate();
  expect(second.take()).toEqual([null]);
  expect([second.closed, node.rows.size, node.waiting.length]).toEqual([true, 0, 0]);
});

/** Sets up Alice as a slow client, with values of the maximum size and requests that complete only on demand. */
function slowReader(): ReturnType<typeof alice> & { names: readonly string[] } {
  const world = alice("~* +@all");
  const names = "abcdefghij".split("");
  for (const name of names) {
    world.node.rows.set(name, {
      kind: 1,
      expiresAtMs: 0,
      version: 1,
      payload: Buffer.alloc(LEVEL_2_VALUE_BYTES_MAX, name),
    });
  }
  readBefore(world.node, world.client);
  world.client.slow = true;
  return { ...world, names };
}

test("reads that are repeated for a slow client are checked again", () => {
  const { client, admin, node, names } = slowReader();
  client.pipeline(...names.map((name) => ["GET", name]), ["PING"]);
  node.answerAll();
  node.iterate();
  const before = client.take().length;
  expect(before).toBeLessThan(names.length);
  expect(admin.ask("ACL", "SETUSER", "alice", "resetkeys", "~j")).toBe("OK");
  const readAgain = node.executed.length;
  for (let turn = 0; turn < names.length; turn += 1) {
    client.catchUp();
    node.answerAll();
    node.iterate();
  }
  const [last, ...refused] = client.take().reverse().slice(1);
  expect((last as string).slice(0, 3)).toBe("jjj");
  expect(refused).toEqual(names.slice(before, -1).map(() => "-NOPERM No permissions to access a key"));
  expect(node.executed.slice(readAgain)).toEqual(["get"]);
});

test("no read is repeated for a deleted user", () => {
  const { client, admin, node, names } = slowReader();
  client.pipeline(...names.map((name) => ["GET", name]));
  node.answerAll();
  node.iterate();
  const before = client.take().length;
  const executed = node.executed.length;
  expect(admin.ask("ACL", "DELUSER", "alice")).toBe(1);
  for (let turn = 0; turn < names.length; turn += 1) {
    client.catchUp();
    node.iterate();
  }
  expect(client.take()).toEqual(names.slice(before).map(() => NOT_IN));
  expect([client.closed, node.executed.length]).toEqual([true, executed]);
});

test("the limits of ACL SETUSER are checked before passwords are hashed and patterns compared", () => {
  let hashed = 0;
  const node = new FakeNode();
  const secrets = {
    ...testSecrets,
    sha256Hex(bytes: Uint8Array) {
      hashed += 1;
      return testSecrets.sha256Hex(bytes);
    },
  };
  const admin = new FakeClient(new Connections(node, { ...testServerInfo, secrets }));
  const many = (make: (n: number) => string, count: number): string[] =>
    Array.from({ length: count }, (_, n) => make(n));
  const tooMany = `-ERR the rules in ACL SETUSER exceed the limit of ${USER_RULES_BYTES_MAX} bytes per user`;
  expect(admin.ask("ACL", "SETUSER", "alice", ...many((n) => `>${n}`, 16_000))).toBe(tooMany);
  expect(admin.ask("ACL", "SETUSER", "alice", ...many((n) => `~${n}`, 16_000))).toBe(tooMany);
  expect([hashed, node.map.users]).toEqual([0, undefined]);
  expect(admin.ask("ACL", "SETUSER", "alice", ...many((n) => `>${n}`, 200))).toBe("OK");
  expect(hashed).toBe(200);
});

test("a held script does not run without ACL checks if its user has been restricted meanwhile", () => {
  const { client, admin, node } = alice("~* &* +@all");
  expect(admin.ask("CLIENT", "PAUSE", "100000", "WRITE")).toBe("OK");
  client.send("EVAL", "return redis.call('SET', 'secret', 'x')", "0");
  expect(admin.ask("ACL", "SETUSER", "alice", "resetkeys", "~app:*")).toBe("OK");
  expect(admin.ask("CLIENT", "UNPAUSE")).toBe("OK");
  node.iterate();
  expect(client.take()).toEqual([expect.stringMatching(/^-NOPERM ACLs rules changed before the script started/)]);
  expect(node.executed).toEqual([]);
});

test.each([
  ["DELUSER alice", [NOT_IN], true],
  ["SETUSER alice off", [NOT_IN], true],
  ["SETUSER alice resetkeys ~other", ["-NOPERM No permissions to access a key"], false],
  ["SETUSER alice -set", [["jobs", "1"]], false],
])("a blocked client is checked again after ACL %s", (change, replies, isClosed) => {
  const { client, admin, node } = alice("~* +@all");
  node.manual = true;
  client.send("BLPOP", "jobs", "0");
  node.answer();
  const [poll] = node.waiting.splice(0);
  expect(poll?.spec).toBe(KEY_WAIT);
  node.manual = false;
  node.reply = ({ spec }) => (spec === KEY_WAIT ? integer(0) : undefined);
  admin.ask("ACL", ...change.split(" "));
  admin.ask("RPUSH", "jobs", "1");
  poll?.complete(encodeKeyOffer({ at: 0, countMax: 1 }));
  node.iterate();
  expect([client.take(), client.closed]).toEqual([replies, isClosed]);
  expect(admin.ask("LLEN", "jobs")).toBe(typeof replies[0] === "string" ? 1 : 0);
});

test.each([
  ["resetchannels", true],
  ["-get", false],
])("a SUBSCRIBE in an EXEC that is in flight is checked again after ACL SETUSER %s", (change, isClosed) => {
  const { client, admin, node } = alice("~* &* +@all");
  node.manual = true;
  client.pipeline(["MULTI"], ["SET", "k", "v"], ["SUBSCRIBE", "c"], ["EXEC"]);
  expect(admin.ask("ACL", "SETUSER", "alice", change)).toBe("OK");
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK", "QUEUED", "QUEUED", ["OK", ["subscribe", "c", 1]]]);
  admin.ask("PUBLISH", "c", "secret");
  node.iterate();
  expect([client.take(), client.closed]).toEqual([isClosed ? [] : [["message", "c", "secret"]], isClosed]);
});

test.each(["(~b* +get)", "+SELECT|1"])("ACL SETUSER refuses %s, which would allow nothing", (rule) => {
  const { admin } = start();
  expect(admin.ask("ACL", "SETUSER", "u", "on", ...rule.split(" "))).toMatch(/^-ERR .* modifier '[(+].* not supported/);
  expect(admin.ask("ACL", "USERS")).toEqual(["default"]);
});

test("CLIENT KILL with PASSWORD REMOVED closes only the connections whose password is gone, after their replies", () => {
  const { client, connect, admin, node } = alice(">new ~* +@all");
  const [greeted, current] = [connect(), connect()];
  greeted.ask("HELLO", "2", "AUTH", "alice", "pw");
  current.ask("AUTH", "alice", "pw");
  current.ask("HELLO", "2", "AUTH", "alice", "new");
  expect(admin.ask("CLIENT", "KILL", "PASSWORD", "removed")).toBe(0);
  expect(admin.ask("ACL", "SETUSER", "alice", "<pw")).toBe("OK");
  node.manual = true;
  client.pipeline(["SET", "a", "1"]);
  expect(admin.ask("CLIENT", "KILL", "PASSWORD", "removed")).toBe(2);
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK"]);
  expect([client, greeted, current].map(({ closed }) => closed)).toEqual([true, true, false]);
  expect(admin.ask("CLIENT", "KILL", "PASSWORD", "pw")).toBe("-ERR syntax error");
});
