import { META_GROUP, type NodeId } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { ChangeMembers } from "sherd/core/node";
import {
  addToken,
  admitNode,
  type ClusterMap,
  type MembershipDraft,
  membershipOf,
  type NodeInfo,
  replaceAfter,
  replaceNode,
  undrainNode,
} from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const TOKEN = { hash: "ab".repeat(32), untilMs: 1_000 };
const CLAIM = { certified: false, tokenHash: TOKEN.hash, nowMs: 0 };
const NEW_ID = "cd".repeat(20) as NodeId;

function letNewIn(draft: MembershipDraft): string | undefined {
  const [known] = draft.map.nodes.values();
  return admitNode(draft, { ...(known as NodeInfo), id: NEW_ID, name: "new" }, CLAIM);
}

interface Case {
  readonly what: string;
  readonly first: ChangeMembers;
  readonly second: ChangeMembers;
  readonly isSo: (map: ClusterMap) => boolean;
}

/** Without the first request, the second would have no effect or be refused. */
const CASES: readonly Case[] = [
  {
    what: "nodes that are gone are not given up after all",
    first: (draft) => replaceAfter(draft, 60_000),
    second: (draft) => replaceAfter(draft, undefined),
    isSo: (map) => membershipOf(map).replaceAfterMs === undefined,
  },
  {
    what: "a node stays a member after all",
    first: (draft) => replaceNode(draft, "n3", () => false),
    second: (draft) => undrainNode(draft, "n3"),
    isSo: (map) => membershipOf(map).leaving.length === 0,
  },
  {
    what: "a new node brings a token that was just made",
    first: (draft) => addToken(draft, TOKEN, 0),
    second: letNewIn,
    isSo: ({ nodes }) => nodes.has(NEW_ID),
  },
];

function say(scenario: Scenario, at: SimHost, make: ChangeMembers): Reply | undefined {
  let answer: Reply | undefined;
  at.process?.run(() => at.node?.changeMembers(make, (reply) => (answer = reply)));
  scenario.waitUntil("the answer", () => answer !== undefined);
  return answer;
}

test.each(CASES)("a node that has missed the last change still replies correctly: $what", (one) => {
  const scenario = new Scenario(77n);
  const leader = scenario.cluster.hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads === true) as SimHost;
  const [other] = scenario.others(leader) as [SimHost];
  expect(say(scenario, leader, one.first)).toMatchObject({ type: "simple" });
  expect(leader.node?.map.membership).toBeDefined();
  expect(other.node?.map.membership).toBeUndefined();
  expect(say(scenario, other, one.second)).toMatchObject({ type: "simple" });
  expect(one.isSo(leader.node?.map as ClusterMap)).toBe(true);
});
