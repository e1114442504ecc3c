import { expect, test } from "vitest";
import { groupId, type NodeId, nodeId, TICK_MS } from "../../base/index.ts";
import { decodeMessage, encodeReturnNotice, MessageTag } from "../messages/index.ts";
import { LeaderEligibility } from "./leader-eligibility.ts";
import { LeaderReturn, type LeaderReturnDependencies } from "./leader-return.ts";
import { Leadership, type LeadershipDependencies } from "./leadership.ts";

const [RESTARTED, PEER] = ["1", "2"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId];

interface Case {
  readonly shards?: number;
  /** How many of the shards lag, from the first one on. */
  readonly lags?: number;
  readonly hasClients?: NodeId;
  readonly isPeerLeaving?: true;
  readonly losesNoticesFromMs?: number;
}

/** The peer leads all groups. Returns the times of its transfers, and the time of the last notice. */
function play({ shards = 3, lags = 0, hasClients, isPeerLeaving, losesNoticesFromMs }: Case) {
  const groups = Array.from({ length: shards }, (_, at) => groupId(at + 1));
  const members = [RESTARTED, PEER].map((node, at) => ({ node, replica: at + 1 }));
  if (hasClients === RESTARTED) members.reverse();
  const current = {
    nodes: new Map(members.map(({ node }) => [node, {}])),
    shards: groups.map((group) => ({ group, replicas: members })),
    settings: { leadersFollowTraffic: true },
    membership: { leaving: isPeerLeaving ? [{ node: PEER }] : [] },
  };
  const state = {
    serves: true,
    leader: 2,
    applied: 0,
    stateMachine: { applied: { confState: { voters: [1, 2, 3] } } },
    transfers: { pins: { following: [] }, outgoing: {} },
    requests: {},
  };
  const depsOf = (self: NodeId, id: number) => ({
    self,
    map: { current },
    replicas: new Map(groups.map((group) => [group, { ...state, group, id, leads: self === PEER }])),
    hints: {
      isUp: () => true,
      isSteady: () => true,
      isOverloaded: () => false,
      isVoteOnly: () => false,
      applyLagMsOf: () => 0,
    },
    eligibility: new LeaderEligibility({ isDisputed: false }),
    traffic: {
      tick: () => true,
      demandOf: () => ({ keepsLeader: hasClients === self, source: hasClients }),
      forget() {},
    },
  });
  const [own, peers] = [depsOf(RESTARTED, 1), depsOf(PEER, 2)];
  const result = { transfersMs: [] as number[], lastNoticeMs: -1 };
  let nowMs = 0;
  const raft = {
    progress: () => [{ peer: 1, recentActive: true, matched: 0 }],
    transferLeader(group: number) {
      result.transfersMs.push(nowMs);
      own.replicas.get(groupId(group))!.leads = true;
      peers.replicas.get(groupId(group))!.leads = false;
    },
  };
  const leadership = new Leadership({ ...peers, raft } as unknown as LeadershipDependencies);
  const send = (_to: NodeId, bytes: Uint8Array): void => {
    const message = decodeMessage(bytes);
    if (message.tag !== MessageTag.returnNotice || nowMs >= (losesNoticesFromMs ?? Number.POSITIVE_INFINITY)) return;
    result.lastNoticeMs = nowMs;
    leadership.onReturnNotice(RESTARTED, message.notice, nowMs);
  };
  const leaderReturn = new LeaderReturn({
    ...own,
    links: { isUp: () => true, send },
    catchUp: { isCaughtUp: () => true, entriesBehind: ({ group }: { group: number }) => (group <= lags ? 1 : 0) },
  } as unknown as LeaderReturnDependencies);
  for (; nowMs < 70_000; nowMs += TICK_MS) {
    leaderReturn.tick(nowMs);
    leadership.tick(nowMs / TICK_MS, nowMs);
  }
  return result;
}

test.each<[string, Case, number[]]>([
  ["preferred leaderships return one at a time", {}, [0, 550, 1_100]],
  ["the node's clients attract leaderships one at a time", { hasClients: RESTARTED }, [0, 550, 1_100]],
  [
    "a lagging replica delays the others for a limited time, and itself for longer",
    { lags: 1 },
    [20_000, 20_550, 60_000],
  ],
  ["a drain does not wait for invitations", { lags: 3, isPeerLeaving: true }, [0, 0, 0]],
  ["notices expire", { losesNoticesFromMs: 1 }, [0, 6_000, 6_000]],
])("%s", (_name, given, transfersMs) => {
  expect(play(given).transfersMs).toEqual(transfersMs);
});

test("300 leaderships return one at a time within half a minute", () => {
  const { transfersMs, lastNoticeMs } = play({ shards: 300 });
  expect(new Set(transfersMs).size).toBe(300);
  expect(lastNoticeMs).toBeLessThanOrEqual(30_000);
});

test("the return ends although the leaders stay with their own clients", () => {
  expect(play({ hasClients: PEER })).toEqual({ transfersMs: [], lastNoticeMs: 6_000 });
  expect(play({ hasClients: PEER, shards: 100 })).toEqual({ transfersMs: [], lastNoticeMs: 60_000 });
});

test("notices keep their wire format", () => {
  const encoded = (["none", groupId(258), "all"] as const).map((notice) => encodeReturnNotice(notice).join(" "));
  expect(encoded).toEqual(["88 0", "88 1 2 1 0 0", "88 2"]);
  expect(() => decodeMessage(Uint8Array.of(88, 3))).toThrow("kind 3");
});
