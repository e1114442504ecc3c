import { expect, test } from "vitest";
import { noEffectError } from "../../execution/commands/index.ts";
import { world } from "./testing/world.ts";

const PROBE = "observe.probe";

/** The list has an element, and the probe of alice's BLPOP is in flight. */
function probing() {
  const { node, client, another } = world();
  const admin = another();
  admin.ask("RPUSH", "l", "job");
  admin.ask("ACL", "SETUSER", "alice", "on", "nopass", "~*", "+@all");
  client.ask("AUTH", "alice", "any");
  node.manual = true;
  client.send("BLPOP", "l", "0.01");
  expect(node.waiting.map(({ spec }) => spec.name)).toEqual([PROBE]);
  const finish = (): unknown[] => {
    node.iterate();
    node.answerAll();
    node.iterate();
    return client.take();
  };
  return { node, client, admin, finish };
}

test("a connection whose last pop has found an element skips the probe", () => {
  const { node, client } = world();
  client.ask("RPUSH", "l", "1", "2");
  for (const element of ["1", "2"]) expect(client.ask("BLPOP", "l", "0")).toEqual(["l", element]);
  expect(node.executed).toEqual(["rpush", PROBE, "blpop", "blpop"]);
});

test("a timeout or a half-close during the probe does not deny an element", () => {
  const { node, client, finish } = probing();
  node.tick(1_000);
  client.connection.onEnd();
  expect(finish()).toEqual([["l", "job"]]);
});

test("a user who loses the key during the probe pops nothing, even after a half-close", () => {
  const { node, client, admin, finish } = probing();
  admin.ask("ACL", "SETUSER", "alice", "resetkeys");
  client.connection.onEnd();
  expect([finish(), node.rows.size]).toEqual([[expect.stringContaining("NOPERM")], 1]);
});

test("a client that disconnects during the probe pops nothing", () => {
  const { node, client, finish } = probing();
  client.connection.onClose();
  expect([finish(), node.rows.size]).toEqual([[], 1]);
});

test.each([
  ["CLUSTERDOWN", "-CLUSTERDOWN no"],
  ["ERR", ["l", "job"]],
] as const)("after a probe that fails with %s, the reply is %j", (kind, reply) => {
  const { node, finish } = probing();
  node.waiting.shift()?.complete(noEffectError(kind, "no"));
  expect(finish()).toEqual([reply]);
});
