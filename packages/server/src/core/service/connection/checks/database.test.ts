import { expect, test } from "vitest";
import { allCommands, commandByName } from "../../../execution/commands/index.ts";
import type { FakeClient } from "../testing/fake-client.ts";
import { world } from "../testing/world.ts";
import { concernsKeys } from "./database.ts";

const REFUSED = /^-ERR DB index is out of range: there are databases 0 to 15/;
const NO_KEYS = /^-ERR no such database: .* SELECT a database that/;

/** Sets up a store in which another client uses database 0. */
function opened(redirect = false): { client: FakeClient; node: ReturnType<typeof world>["node"] } {
  const { client: owner, node, another } = world();
  owner.ask("SET", "other", "v");
  return { client: another(redirect), node };
}

test("each database has its keys, on both ports", () => {
  for (const redirect of [false, true]) {
    const { client } = opened(redirect);
    expect(client.ask("SELECT", "1")).toBe("OK");
    expect(client.ask("GET", "other")).toBeNull();
    client.ask("SET", "mine", "1");
    expect(client.ask("DBSIZE")).toBe(1);
    expect(client.ask("KEYS", "*")).toEqual(["mine"]);
    expect(client.ask("SCAN", "0")).toEqual(["0", ["mine"]]);
    expect(client.ask("RANDOMKEY")).toBe("mine");
    expect(client.ask("INFO", "keyspace")).toMatch(/db0:keys=1,.*\r\ndb1:keys=1,/);
    expect(client.ask("CLIENT", "INFO")).toContain(" db=1 ");
    expect(client.ask("FLUSHDB")).toBe("OK");
    expect(client.ask("DBSIZE")).toBe(0);
    client.ask("RESET");
    expect(client.ask("GET", "other")).toBe("v");
  }
});

test("MOVE and COPY take keys from one database to another", () => {
  const { client } = opened();
  expect(client.ask("COPY", "other", "other", "DB", "2")).toBe(1);
  expect(client.ask("COPY", "other", "other", "DB", "2")).toBe(0);
  expect(client.ask("MOVE", "other", "2")).toBe(0);
  expect(client.ask("MOVE", "other", "3")).toBe(1);
  expect(client.ask("MOVE", "other", "3")).toBe(0);
  expect(client.ask("MOVE", "other", "0")).toBe("-ERR source and destination objects are the same");
  expect(client.ask("MOVE", "other", "16")).toBe("-ERR DB index is out of range");
  client.ask("SELECT", "3");
  expect(client.ask("GET", "other")).toBe("v");
});

test("SWAPDB swaps two databases for all clients, and is rejected on the cluster port", () => {
  const { client } = opened();
  expect(client.ask("SWAPDB", "0", "1")).toBe("OK");
  expect(client.ask("DBSIZE")).toBe(0);
  client.ask("SELECT", "1");
  expect(client.ask("GET", "other")).toBe("v");
  expect(client.ask("SWAPDB", "x", "1")).toBe("-ERR invalid first DB index");
  expect(client.ask("SWAPDB", "1", "x")).toBe("-ERR invalid second DB index");
  expect(client.ask("SWAPDB", "1", "16")).toBe("-ERR DB index is out of range");
  expect(opened(true).client.ask("SWAPDB", "0", "1")).toMatch(/^-ERR SWAPDB is not allowed in cluster mode/);
});

test("a transaction may select databases, and watch keys of several", () => {
  const { client, node } = opened();
  client.ask("WATCH", "other");
  client.ask("SELECT", "1");
  client.ask("WATCH", "other");
  client.ask("MULTI");
  client.ask("SET", "k", "one");
  client.ask("SELECT", "2");
  client.ask("SET", "k", "two");
  client.ask("GET", "k");
  expect(client.ask("EXEC")).toEqual(["OK", "OK", "OK", "two"]);
  expect(client.ask("GET", "k")).toBe("two");
  client.ask("SELECT", "1");
  expect(client.ask("GET", "k")).toBe("one");
  expect(node.rows.size).toBe(3);
  client.ask("WATCH", "other");
  client.ask("SET", "other", "now there");
  client.ask("SELECT", "0");
  client.ask("MULTI");
  client.ask("DEL", "other");
  expect(client.ask("EXEC")).toBeNull();
});

test("commands pipelined after an EXEC that contains SELECT use the new database", () => {
  const { client, node } = world({ manual: true });
  client.pipeline(["MULTI"], ["SET", "k", "0"], ["SELECT", "1"], ["EXEC"], ["SET", "k", "1"]);
  expect(node.waiting.map(({ spec }) => spec.name)).toEqual(["exec"]);
  node.answer();
  node.iterate();
  node.answer();
  node.iterate();
  expect(client.take()).toEqual(["OK", "QUEUED", "QUEUED", ["OK", "OK"], "OK"]);
  expect(node.rows.size).toBe(2);
});

test("a client that ignores a failed SELECT does not delete the keys of its previous database", () => {
  for (const redirect of [false, true]) {
    const { client, node } = opened(redirect);
    expect(client.ask("SELECT", "16")).toMatch(REFUSED);
    for (const line of [
      "FLUSHDB",
      "FLUSHALL",
      "DEL other",
      "SET mine v",
      "GET other",
      "OBJECT ENCODING other",
      "WATCH other",
      "SCAN 0",
      "KEYS *",
      "DBSIZE",
      "CLUSTER GETKEYSINSLOT 0 1",
    ]) {
      expect(client.ask(...line.split(" ")), line).toMatch(NO_KEYS);
    }
    expect([...node.rows.keys()]).toEqual(["other"]);
    expect(client.ask("SELECT", "0")).toBe("OK");
    expect(client.ask("GET", "other")).toBe("v");
  }
});

test("commands without a database still work: the handshake, pub/sub and INFO", () => {
  const { client } = opened();
  client.ask("SELECT", "16");
  expect(client.ask("PING")).toBe("PONG");
  expect(client.ask("INFO", "keyspace")).toContain("db0");
  expect(client.ask("CLIENT", "SETINFO", "LIB-NAME", "x")).toBe("OK");
  expect(client.ask("PUBLISH", "c", "m")).toBe(0);
  expect(client.ask("SUBSCRIBE", "c")).toEqual(["subscribe", "c", 1]);
});

test("an invalid database number also blocks keys; RESET ends that, and HELLO and AUTH do not", () => {
  for (const wanted of ["app", "-1", "99999999999", "1.0", ""]) {
    const { client } = opened();
    expect(client.ask("SELECT", wanted)).toMatch(/^-ERR/);
    client.ask("HELLO", "2", "AUTH", "default", "x");
    expect(client.ask("GET", "other"), wanted).toMatch(NO_KEYS);
    client.ask("RESET");
    expect(client.ask("GET", "other"), wanted).toBe("v");
  }
});

test("a client that selects only database 0 is unaffected", () => {
  const { client } = opened();
  for (const wanted of ["0", "00", "-0"]) {
    expect(client.ask("SELECT", wanted)).toBe("OK");
    expect(client.ask("GET", "other")).toBe("v");
  }
  expect(client.ask("SELECT")).toMatch(/^-ERR wrong number/);
  expect(client.ask("GET", "other")).toBe("v");
  client.ask("MULTI");
  client.ask("SELECT", "0");
  client.ask("GET", "other");
  expect(client.ask("EXEC")).toEqual(["OK", "v"]);
});

test("a transaction that contains or follows a failed SELECT runs nothing", () => {
  const { client, node } = opened();
  client.ask("MULTI");
  client.ask("SET", "mine", "v");
  expect(client.ask("SELECT", "16")).toMatch(REFUSED);
  expect(client.ask("DEL", "other")).toMatch(NO_KEYS);
  expect(client.ask("EXEC")).toMatch(/^-EXECABORT/);
  client.ask("MULTI");
  expect(client.ask("DEL", "other")).toMatch(NO_KEYS);
  expect(client.ask("EXEC")).toMatch(/^-EXECABORT/);
  client.ask("MULTI");
  expect(client.ask("SELECT", "0")).toBe("QUEUED");
  expect(client.ask("EXEC")).toEqual(["OK"]);
  expect(client.ask("GET", "other")).toBe("v");
  expect([...node.rows.keys()]).toEqual(["other"]);
});

test("SELECT 1 that is refused for another reason counts as well", () => {
  const { client } = opened();
  client.ask("ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all", "-select");
  client.ask("AUTH", "app", "x");
  expect(client.ask("SELECT", "1")).toMatch(/^-NOPERM/);
  expect(client.ask("FLUSHDB")).toMatch(NO_KEYS);
  const listening = opened().client;
  listening.ask("SUBSCRIBE", "c");
  expect(listening.ask("SELECT", "1")).toMatch(/^-ERR Can't execute 'select'/);
  listening.ask("UNSUBSCRIBE", "c");
  expect(listening.ask("FLUSHDB")).toMatch(NO_KEYS);
});

test("after a failed SELECT, every command that Redis lists as reading or writing keys is rejected", () => {
  const free = allCommands.filter((spec) => !concernsKeys(spec, [])).map(({ name }) => name);
  const without = ["get", "set", "scan", "flushall", "dbsize", "watch", "rename", "touch"];
  expect(free.filter((name) => without.includes(name))).toEqual([]);
  const container = commandByName(Buffer.from("memory"));
  expect(container && concernsKeys(container, [Buffer.from("usage"), Buffer.from("k")])).toBe(true);
  expect(container && concernsKeys(container, [Buffer.from("doctor")])).toBe(false);
});
