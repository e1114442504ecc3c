import { expect, test } from "vitest";
import { rulesOf } from "../../core/execution/acl/testing/rules.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import type { Store } from "../data/index.ts";
import { checkedExtras } from "./promote-extras.ts";

test("a promoted Redis is not given the denials that sherd has added, which it would refuse", async () => {
  const redis = { topology: { kind: "cluster" }, call: async () => [] } as unknown as Store;
  const map = { users: { list: [{ name: "u", rules: rulesOf("on +@all -shutdown") }] } } as unknown as ClusterMap;
  const { users } = await checkedExtras(redis, map, { users: true, exactUsers: false, settings: false });
  expect(users).toEqual(["user u on resetchannels +@all -shutdown"]);
});

test("the stamp of the target's setup is not among the users that --exact-users deletes", async () => {
  const call = async () => ["sherd:setup", "former"].map((name) => Buffer.from(name));
  const target = { topology: { kind: "sherd" }, address: {}, call } as unknown as Store;
  const wanted = { users: true, exactUsers: true, settings: false };
  expect((await checkedExtras(target, {} as ClusterMap, wanted)).otherUsers).toEqual(["former"]);
});

test.for([
  { source: ["operator", "backup", "proxy", "app"], target: ["operator", "backup", "proxy"], stored: ["proxy", "app"] },
  { source: ["app"], target: ["sherd:setup", "operator", "backup"], stored: ["app"] },
  { source: ["operator", "backup"], target: ["operator"], stored: ["operator", "backup"] },
])("only a target of `sherd init` keeps its operator and its archiver: $target", async ({ source, target, stored }) => {
  const call = async () => target.map((name) => Buffer.from(name));
  const store = { topology: { kind: "sherd" }, address: {}, call } as unknown as Store;
  const map = { users: { list: source.map((name) => ({ name, rules: rulesOf("on") })) } } as unknown as ClusterMap;
  const { users, otherUsers } = await checkedExtras(store, map, { users: true, exactUsers: true, settings: false });
  expect([users.map((line) => line.split(" ")[1]), otherUsers]).toEqual([stored, []]);
});
