import { beforeEach, expect, test } from "vitest";
import { KEY_BYTES_MAX } from "../../base/index.ts";
import { Connections } from "../connection/connections.ts";
import { FakeClient, testServerInfo } from "../connection/testing/fake-client.ts";
import { FakeNode } from "../connection/testing/fake-node.ts";

let node: FakeNode;
let admin: FakeClient;
let alice: FakeClient;

beforeEach(() => {
  node = new FakeNode();
  const connections = new Connections(node, testServerInfo);
  admin = new FakeClient(connections);
  alice = new FakeClient(connections);
  admin.ask("ACL", "SETUSER", "alice", "on", ">pw", "+@all", "~*", "resetchannels", "&news.*", "&jobs");
  alice.ask("HELLO", "3", "AUTH", "alice", "pw");
});

const DENIED = "-NOPERM No permissions to access a channel";

test("a user may use the channels in the ACL rules, and only patterns that equal a rule", () => {
  expect(alice.ask("SUBSCRIBE", "news.a")).toEqual([">", "subscribe", "news.a", 1]);
  expect(alice.ask("SUBSCRIBE", "news.b", "other")).toBe(DENIED);
  expect(alice.ask("SSUBSCRIBE", "jobs")).toEqual([">", "ssubscribe", "jobs", 1]);
  expect(alice.ask("SSUBSCRIBE", "other")).toBe(DENIED);
  expect(alice.ask("PSUBSCRIBE", "news.*")).toEqual([">", "psubscribe", "news.*", 2]);
  expect(alice.ask("PSUBSCRIBE", "news.a*")).toBe(DENIED);
  expect(alice.ask("PUBLISH", "jobs", "x")).toBe(0);
  expect(alice.ask("PUBLISH", "other", "x")).toBe(DENIED);
  expect(alice.ask("SPUBLISH", "other", "x")).toBe(DENIED);
  // Unsubscribing needs no permission.
  expect(alice.ask("UNSUBSCRIBE", "other")).toEqual([">", "unsubscribe", "other", 2]);
});

test("only clients whose subscriptions are no longer allowed are closed", () => {
  alice.ask("SUBSCRIBE", "news.a");
  admin.ask("ACL", "SETUSER", "alice", "resetchannels", "&news.*");
  node.iterate();
  expect(alice.closed).toBe(false);
  admin.ask("ACL", "SETUSER", "alice", "resetchannels", "&jobs");
  node.iterate();
  expect(alice.closed).toBe(true);
  expect(admin.ask("PUBLISH", "news.a", "secret")).toBe(0);
});

test("a pattern stays only as long as it is a rule itself", () => {
  alice.ask("PSUBSCRIBE", "news.*");
  admin.ask("ACL", "SETUSER", "alice", "resetchannels", "&news.a*", "&*.b");
  node.iterate();
  expect(alice.closed).toBe(true);
});

test.each(["SUBSCRIBE", "SSUBSCRIBE"])("%s to the longest allowed name survives a change of other users", (command) => {
  const name = "news.".padEnd(KEY_BYTES_MAX, "x");
  expect(alice.ask(command, name)).toEqual([">", command.toLowerCase(), name, 1]);
  admin.ask("ACL", "SETUSER", "bob", "on");
  node.iterate();
  expect(alice.closed).toBe(false);
});
