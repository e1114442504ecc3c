import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { world } from "../connection/testing/world.ts";

const CODE =
  "#!lua name=l\nserver.register_function('get', function(keys, args) return server.call('get', args[1]) end)";

test("only on the cluster port does a repeated change succeed", () => {
  const { client, another } = world();
  expect(client.ask("FUNCTION", "LOAD", CODE)).toBe("l");
  expect(client.ask("FUNCTION", "LOAD", CODE)).toBe("-ERR Library 'l' already exists");
  expect(another(true).ask("FUNCTION", "LOAD", CODE)).toBe("l");
});

test("a transaction that loads a library can call it, and runs on the coordinator", () => {
  const { client, node } = world();
  const commands = [
    ["MULTI"],
    ["FUNCTION", "LOAD", CODE],
    ["SET", "k", "v"],
    ["FCALL", "get", "0", "k"],
    ["FUNCTION", "FLUSH", "x"],
  ];
  for (const command of commands) client.ask(...command);
  expect(client.ask("EXEC")).toEqual(["l", "OK", "v", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option"]);
  expect(node.coordinated.size).toBe(1);
});

test("a function has the permissions of its caller", () => {
  const { client, another } = world();
  client.ask("FUNCTION", "LOAD", CODE);
  client.ask("MSET", "own", "1", "secret", "2");
  expect(client.ask("ACL", "SETUSER", "u", "on", ">password", "~own", "+@all")).toBe("OK");
  const restricted = another();
  restricted.ask("AUTH", "u", "password");
  expect(restricted.ask("FCALL", "get", "0", "own")).toBe("1");
  expect(restricted.ask("FCALL", "get", "0", "secret")).toMatch(/^-ERR The user executing the script can't access/);
});

test("SCRIPT SHOW returns the text from any shard that has it", () => {
  const { client } = world({ shards: 2 });
  const sha = createHash("sha1").update("return 1").digest("hex");
  expect(client.ask("SCRIPT", "SHOW", sha)).toBe("-NOSCRIPT No matching script.");
  client.ask("SCRIPT", "LOAD", "return 1");
  expect(client.ask("SCRIPT", "SHOW", sha.toUpperCase())).toBe("return 1");
});

test("CLIENT PAUSE WRITE holds a change of functions, but not a read", () => {
  const { client, another, node } = world();
  const operator = another();
  operator.ask("CLIENT", "PAUSE", "100000", "WRITE");
  expect(client.ask("FUNCTION", "LIST")).toEqual([]);
  client.send("FUNCTION", "LOAD", CODE);
  node.iterate();
  node.iterate();
  expect(client.take()).toEqual([]);
  operator.ask("CLIENT", "UNPAUSE");
  node.iterate();
  node.iterate();
  expect(client.take()).toEqual(["l"]);
});
