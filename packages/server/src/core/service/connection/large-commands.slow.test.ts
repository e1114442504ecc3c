import { expect, test } from "vitest";
import { ONE_ENTRY_REQUEST_LIMITS, REQUEST_LIMITS, TICK_MS } from "../../base/index.ts";
import { world } from "./testing/world.ts";

const MIB = 1024 * 1024;
const VALUE = new Uint8Array(9 * MIB);
const many = (count: number): string[] => Array.from({ length: count }, () => "k");

test("a large command runs alone on its connection, and keeps its memory reserved meanwhile", () => {
  const { node, connections, client } = world({ manual: true });
  client.pipeline(["SET", "a", "1"], ["SET", "b", VALUE], ["SET", "c", "1"], ["SET", "d", "1"]);
  const steps: (readonly [number, boolean])[] = [];
  while (node.waiting.length > 0) {
    steps.push([node.waiting.length, connections.input.reservedBytes > VALUE.length]);
    node.answerAll();
    node.iterate();
  }
  expect(steps).toEqual([
    [1, true],
    [1, true],
    [2, false],
  ]);
  expect(client.take()).toEqual(["OK", "OK", "OK", "OK"]);
});

test.each([
  ["command", [["SET", "k", VALUE]]],
  ["transaction", [["MULTI"], ["SET", "k", VALUE], ["EXEC"]]],
] as const)("the memory of a large %s stays reserved after a disconnect, until it has completed", (_, commands) => {
  const { node, connections, client, after } = world({ manual: true });
  client.pipeline(...commands.map((command) => [...command]));
  client.connection.onClose();
  after(TICK_MS);
  expect(connections.input.reservedBytes).toBeGreaterThan(VALUE.length);
  node.answerAll();
  after(TICK_MS);
  expect(connections.input.reservedBytes).toBe(0);
});

test("commands that cannot be divided into parts keep the limits of level 2", () => {
  const { connections, client } = world();
  const tooLong = `-ERR an argument is ${VALUE.length} bytes long; at most ${8 * MIB} are allowed`;
  expect(client.ask("PUBLISH", "channel", VALUE)).toBe(tooLong);
  expect(client.ask("EVAL", VALUE, "0")).toBe(tooLong);
  expect(client.ask("SCRIPT", "LOAD", VALUE)).toBe(tooLong);
  expect(client.ask("BLPOP", ...many(20_000), "0")).toMatch(/at most 16384 are allowed for 'blpop', as for every/);
  expect(client.ask("COMMAND", "GETKEYS", "SET", "k", VALUE)).toEqual(["k"]);
  client.pipeline(["MULTI"], ["PUBLISH", "channel", VALUE], ["EXEC"]);
  expect(client.take()).toEqual(["OK", tooLong, expect.stringMatching(/^-EXECABORT/)]);
  expect(connections.input.reservedBytes).toBe(0);
});

test("the limits of an open connection rise when the upgrade finishes", () => {
  const { node, client } = world();
  const [key, channel] = ["k".repeat(16 * 1024), "c".repeat(16 * 1024)];
  node.requestLimits = ONE_ENTRY_REQUEST_LIMITS;
  expect(client.ask("GET", key)).toBe("-ERR key is 16384 bytes long; at most 1024 are allowed");
  expect(client.ask("PUBLISH", channel, "x")).toMatch(/at most 1024 are allowed/);
  expect(client.ask("DEL", ...many(20_000))).toBe("-ERR the command has 20001 arguments; at most 16384 are allowed");
  node.requestLimits = REQUEST_LIMITS;
  expect([client.ask("SET", key, "1"), client.ask("PUBLISH", channel, "x")]).toEqual(["OK", 0]);
  expect(client.ask("DEL", ...many(20_000))).toBe(0);
});

test("the keys of a transaction are limited", () => {
  const { node, client } = world();
  node.requestLimits = { ...REQUEST_LIMITS, transactionKeysMax: 10 };
  client.pipeline(["MULTI"], ["DEL", ...many(10)], ["DEL", "k"], ["EXEC"]);
  expect(client.take()).toEqual([
    "OK",
    "QUEUED",
    expect.stringMatching(/may name 10 keys/),
    expect.stringMatching(/^-EXECABORT/),
  ]);
});
