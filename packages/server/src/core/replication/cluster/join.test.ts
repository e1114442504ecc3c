import { expect, test } from "vitest";
import { clusterId } from "../../base/index.ts";
import { type JoinReply, mayBootstrap } from "./join.ts";

test.for<[JoinReply["kind"][], boolean, boolean]>([
  [[], true, false],
  [["begin", "begin"], true, false],
  [["free"], true, true],
  // A node of the same host has used up the permit, and the third node needs this one to finish its bootstrap.
  [["free", "begin"], true, true],
  [["free", "later"], false, false],
  [["free", "no"], false, false],
])("with the replies %j, a node may bootstrap with a permit: %s, and without: %s", ([kinds, permitted, other]) => {
  const replies = kinds.map((kind) => ({ kind, cluster: clusterId("a".repeat(40)) }));
  expect([mayBootstrap(replies, false), mayBootstrap(replies, true)]).toEqual([permitted, other]);
});
