import { expect, test } from "vitest";
import { Connections } from "./connections.ts";
import { FakeClient, testServerInfo } from "./testing/fake-client.ts";
import { FakeNode } from "./testing/fake-node.ts";

const SET_AND_GET = "redis.call('set', KEYS[1], ARGV[1]) return redis.call('get', KEYS[1])";
const SHA_OF_RETURN_1 = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";

function connect(...rules: readonly string[]): FakeClient {
  const connections = new Connections(new FakeNode({ shards: 1 }), testServerInfo);
  const admin = new FakeClient(connections);
  if (rules.length === 0) return admin;
  expect(admin.ask("ACL", "SETUSER", "alice", "on", ">pw", ...rules)).toBe("OK");
  const client = new FakeClient(connections);
  expect(client.ask("AUTH", "alice", "pw")).toBe("OK");
  return client;
}

test("a script runs by its text, then by its SHA-1", () => {
  const client = connect();
  expect(client.ask("EVALSHA", SHA_OF_RETURN_1, "0")).toBe("-NOSCRIPT No matching script. Please use EVAL.");
  expect(client.ask("EVAL", "return 1", "0")).toBe(1);
  expect(client.ask("EVALSHA", SHA_OF_RETURN_1.toUpperCase(), "0")).toBe(1);
  expect(client.ask("EVAL", SET_AND_GET, "1", "k", "value")).toBe("value");
  expect(client.ask("GET", "k")).toBe("value");
  expect(client.ask("EVAL", "return 1", "2", "k")).toBe("-ERR Number of keys can't be greater than number of args");
  expect(client.ask("EVAL", "return 1", "-1")).toBe("-ERR Number of keys can't be negative");
  expect(client.ask("EVAL", "return 1", "x")).toBe("-ERR value is not an integer or out of range");
});

test("SCRIPT LOAD, EXISTS, FLUSH and KILL", () => {
  const client = connect();
  expect(client.ask("SCRIPT", "LOAD", "return 1")).toBe(SHA_OF_RETURN_1);
  expect(client.ask("SCRIPT", "EXISTS", SHA_OF_RETURN_1, "x")).toEqual([1, 0]);
  expect(client.ask("EVALSHA_RO", SHA_OF_RETURN_1, "0")).toBe(1);
  expect(client.ask("SCRIPT", "LOAD", "return (")).toMatch(
    /^-ERR Error compiling script \(new function\): user_script:1:/,
  );
  expect(client.ask("SCRIPT", "FLUSH", "x")).toBe("-ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  expect(client.ask("SCRIPT", "FLUSH", "ASYNC")).toBe("OK");
  expect(client.ask("SCRIPT", "EXISTS", SHA_OF_RETURN_1)).toEqual([0]);
  expect(client.ask("SCRIPT", "KILL")).toBe("-NOTBUSY No scripts in execution right now.");
});

test("scripts can run in a transaction, and one without keys runs on the shard of the other keys", () => {
  const client = connect();
  const lines = [
    ["EVAL", "return redis.call('get', 'a')", "0"],
    ["SET", "a", "1"],
    ["EVAL", SET_AND_GET, "1", "a", "2"],
  ];
  for (const given of [lines, [...lines].reverse()]) {
    expect(client.ask("MULTI")).toBe("OK");
    for (const line of given) expect(client.ask(...line)).toBe("QUEUED");
    expect(client.ask("EXEC")).toEqual(given === lines ? [null, "OK", "2"] : ["2", "OK", "1"]);
    client.ask("DEL", "a");
  }
  client.ask("MULTI");
  client.ask("EVAL", "return 1", "0");
  expect(client.ask("EXEC")).toEqual([1]);
});

test("each call of a script is checked against its user's ACL rules", () => {
  const client = connect("~app:*", "&news", "+@all", "-del");
  expect(client.ask("EVAL", SET_AND_GET, "1", "other", "x")).toMatch(/^-NOPERM/);
  expect(client.ask("EVAL", SET_AND_GET, "1", "{app:1}", "x")).toMatch(/^-NOPERM/);
  expect(client.ask("EVAL", SET_AND_GET, "1", "app:1", "x")).toBe("x");
  const call = (...argv: readonly string[]): unknown =>
    client.ask("EVAL", "return redis.pcall(unpack(ARGV))", "1", "app:{1}", ...argv);
  expect(call("get", "{1}")).toMatch(/^-ERR The user executing the script can't access at least one of the keys/);
  expect(call("get", "app:{1}")).toBe(null);
  expect(call("del", "app:{1}")).toMatch(/^-ERR The user executing the script can't run this command or subcommand/);
  expect(call("publish", "secret", "x")).toMatch(/^-ERR The user executing the script can't publish to the channel/);
  expect(call("publish", "news", "x")).toBe(0);
  const numsub = (...rules: readonly string[]): unknown =>
    connect("+@all", ...rules).ask("EVAL", "return redis.pcall('pubsub', 'numsub')", "0");
  expect(numsub("-pubsub|numsub")).toMatch(/^-ERR The user executing the script can't run this command/);
  expect(numsub("-pubsub", "+pubsub|numsub")).toEqual([]);
  client.ask("MULTI");
  expect(client.ask("EVAL", "return redis.pcall('get', '{1}')", "1", "app:{1}")).toBe("QUEUED");
  expect(client.ask("EXEC")).toEqual([expect.stringMatching(/can't access at least one of the keys/)]);
});

test("EVAL_RO changes nothing", () => {
  const client = connect();
  expect(client.ask("EVAL_RO", SET_AND_GET, "1", "k", "v")).toMatch(
    /^-ERR Write commands are not allowed from read-only scripts\. script: [0-9a-f]{40}, on @user_script:1\.$/,
  );
  expect(client.ask("EVAL_RO", "#!lua\nreturn 1", "0")).toMatch(/^-ERR Can not execute a script with write flag/);
  expect(client.ask("EVAL_RO", "#!lua flags=no-writes\nreturn 1", "0")).toBe(1);
});

test("a script finds the keys of its shard and database, with what it has written itself", () => {
  const client = connect();
  client.ask("MSET", "a:1", "x", "a:2", "x", "b", "x");
  client.ask("HSET", "a:hash", "field", "value");
  const run = (script: string, ...args: readonly string[]): unknown => client.ask("EVAL", script, "0", ...args);
  expect(run("return redis.call('keys', ARGV[1])", "a:*")).toEqual(["a:1", "a:2", "a:hash"]);
  expect(run("redis.call('del', 'a:1') redis.call('set', 'a:3', 1) return redis.call('keys', 'a:?')")).toEqual([
    "a:2",
    "a:3",
  ]);
  expect(run("redis.call('del', 'b', 'none') redis.call('set', 'c', 1) return redis.call('dbsize')")).toBe(4);
  expect(run("return redis.call('scan', '0', 'match', 'a*', 'count', 1)")).toEqual(["0", ["a:2", "a:3", "a:hash"]]);
  expect(run("return redis.call('scan', 7, 'type', 'hash')")).toEqual(["0", ["a:hash"]]);
  expect(run("return redis.call('scan', 'x')")).toMatch(/^-ERR invalid cursor/);
  expect(run("return redis.call('scan', 0, 'count', 0)")).toMatch(/^-ERR syntax error/);
  expect(["a:2", "a:3", "a:hash", "c"]).toContain(run("return redis.call('randomkey')"));
  expect(
    run("redis.call('select', 1) return {redis.call('dbsize'), #redis.call('keys', '*'), redis.call('randomkey')}"),
  ).toEqual([0, 0, null]);
  // As flush() of channels_redis does.
  expect(run("local keys = redis.call('keys', ARGV[1]) redis.call('del', unpack(keys)) return #keys", "a*")).toBe(3);
  expect(client.ask("DBSIZE")).toBe(1);
});

test("a key that a script finds is named by its bytes", () => {
  const client = connect();
  client.ask("SET", "caf\u00e9", "x");
  for (const found of ["redis.call('randomkey')", "redis.call('keys', '*')[1]", "redis.call('scan', 0)[2][1]"])
    expect(client.ask("EVAL", `return redis.call('get', ${found})`, "0")).toBe("x");
});

test("a read-only script may not list keys, because entries are applied while it runs", () => {
  const client = connect();
  expect(client.ask("EVAL_RO", "return redis.call('dbsize')", "0")).toBe(0);
  expect(client.ask("EVAL_RO", "return redis.call('keys', '*')", "0")).toMatch(
    /^-ERR KEYS, SCAN and RANDOMKEY are not allowed/,
  );
});

const DATA = "x".repeat(16_385);
const TOO_LONG = "ERR key is 16385 bytes long; at most 16384 are allowed";

test.each([[[]], [["+@all", "~k"]]])("KEYS may hold data that is too long for a key, with the rules %j", (rules) => {
  const client = connect(...rules);
  for (const name of ["EVAL", "EVAL_RO"]) expect(client.ask(name, "return #KEYS[2]", "2", "k", DATA)).toBe(16_385);
  expect(client.ask("EVAL", "return redis.call('set', KEYS[1], 1)", "1", DATA)).toContain(
    rules.length === 0 ? TOO_LONG : "can't access",
  );
  expect(client.ask("COMMAND", "GETKEYS", "EVAL", "", "1", DATA)).toEqual([DATA]);
  client.ask("MULTI");
  client.ask("EVAL", "return #KEYS[1]", "1", DATA);
  expect(client.ask("EXEC")).toEqual([16_385]);
});
