import fc from "fast-check";
import { expect, test } from "vitest";
import { groupId, type NodeId, nodeId, replicaId } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { type Candidate, chooseSuccessor, type LeaderView } from "./leader-choice.ts";
import { Traffic, type TrafficKind } from "./traffic.ts";

const GROUP = groupId(1);
/** The second half of a run is longer than `Traffic` remembers anything. */
const WINDOWS = 40;

/** Each condition of a node, as the node itself and as its peers see it. */
const CONDITIONS = {
  healthy: ["eligible", "steady"],
  justConnected: ["eligible", "eligible"],
  poorLinks: ["ineligible", "fallback"],
  recoveredDisk: ["ineligible", "ineligible"],
  faultyDisk: ["failing", "ineligible"],
} as const satisfies Record<string, [LeaderView["health"], Candidate["health"]]>;

const rarely = fc.constantFrom(false, false, false, false, false, true);
const requests: fc.Arbitrary<number> = fc.constantFrom(0, 0, 0, 0, 5, 12, 25, 60, 250);
const anyCondition = fc.constantFrom(...(Object.keys(CONDITIONS) as (keyof typeof CONDITIONS)[]));
const membersWith = (condition: typeof anyCondition) =>
  fc.array(
    fc.record({
      condition,
      links: fc.nat(2),
      lags: rarely,
      lacksIndexes: rarely,
      isLeaving: rarely,
      isOverloaded: rarely,
      single: requests,
      splitRead: requests,
    }),
    { minLength: 2, maxLength: 5 },
  );
const groups = fc.record({
  members: fc.oneof(membersWith(anyCondition), membersWith(fc.constant("healthy"))),
  firstLeader: fc.nat(4),
  coordinator: fc.nat(3),
  batches: requests,
  redirected: requests,
});
type Group = typeof groups extends fc.Arbitrary<infer Value> ? Value : never;

const nodeAt = (at: number): NodeId => nodeId(`${at + 1}`.repeat(40));

/** Each node counts only the requests that it would see. Returns the leader after each window. */
function leadersOf({ members: drawn, firstLeader, coordinator, batches, redirected }: Group) {
  const members = drawn.map((member, at) => ({ ...member, at, node: nodeAt(at), traffic: new Traffic() }));
  const staying = members.filter(({ isLeaving }) => !isLeaving);
  let leader = members[firstLeader % members.length]!;
  let windowsLed = 0;
  const send = (from: typeof leader, count: number, kind: TrafficKind, isRedirected = false): void => {
    for (let sent = 0; sent < count; sent += 1) {
      from.traffic.countLocal(GROUP, isRedirected, kind);
      if (from !== leader) leader.traffic.countForwarded(GROUP, from.node, kind);
    }
  };
  const choose = (): Candidate | undefined =>
    chooseSuccessor({
      self: leader.node,
      health: CONDITIONS[leader.condition][0],
      lacksIndexes: leader.lacksIndexes,
      applied: 1,
      candidates: members
        .filter((member) => member !== leader)
        .map(({ at, node, condition, links, lags, lacksIndexes }) => ({
          node,
          replica: replicaId(at + 1),
          health: CONDITIONS[condition][1],
          hasMoreLinks: links > leader.links,
          lacksIndexes,
          // A member lags either in storing or in applying.
          matched: lags && at % 2 === 0 ? 0 : 1,
          applyLagMs: lags && at % 2 === 1 ? 5_000 : 0,
        })),
      staying: staying.map(({ node }) => node),
      attracting: staying.filter(({ isOverloaded }) => !isOverloaded).map(({ node }) => node),
      coordinator: members[coordinator]?.node,
      demand: leader.traffic.demandOf(GROUP, windowsLed < 2),
    });
  return Array.from({ length: WINDOWS }, (_, window) => {
    for (const member of members) member.traffic.tick(window * 1_000, () => member === leader, undefined);
    windowsLed += 1;
    // A new leader may choose before it has counted anything.
    for (let successor = choose(), moves = 0; successor !== undefined; successor = choose(), moves += 1) {
      expect(moves).toBeLessThan(members.length);
      expect(window).toBeLessThan(WINDOWS / 2);
      leader.traffic.forget(GROUP);
      leader = members[successor.replica - 1]!;
      windowsLed = 0;
    }
    send(leader, redirected, "single", true);
    for (const member of members) {
      send(member, member.single, "single");
      send(member, member.splitRead, "splitRead");
      if (member.at === coordinator) send(member, batches, "batch");
    }
    return leader;
  });
}

test("under any fixed health and traffic, the leader comes to rest, on an eligible node if one is ready", () => {
  fc.assert(
    fc.property(groups, (group) => {
      const { condition, lacksIndexes } = leadersOf(group).at(-1)!;
      const ready = group.members.filter(
        (member) => member.condition === "healthy" && !member.lags && !member.isLeaving,
      );
      if (ready.length > 0) expect(CONDITIONS[condition][0]).toBe("eligible");
      if (ready.some((member) => !member.lacksIndexes)) expect(lacksIndexes).toBe(false);
    }),
    { numRuns: scaled(500) },
  );
});

test.each<[string, Partial<Group["members"][number]>[], number, number]>([
  ["the preferred member without traffic", [{}, {}, {}], 0, 0],
  ["the coordinator before the preferred member", [{ single: 60 }, { single: 60 }, {}], 25, 2],
  ["the clients before the coordinator", [{}, { single: 250 }, {}], 25, 1],
  ["health before the clients", [{}, { single: 250, condition: "poorLinks" }, {}], 0, 0],
  ["indexes before the clients", [{}, { single: 250, lacksIndexes: true }, { lacksIndexes: true }], 0, 0],
  ["health before indexes", [{ lacksIndexes: true }, { condition: "poorLinks" }, { condition: "faultyDisk" }], 0, 0],
  ["the preferred member if none has the indexes", [1, 2, 3].map(() => ({ lacksIndexes: true })), 0, 0],
  [
    "a fallback before a faulty disk",
    [{ condition: "recoveredDisk" }, { condition: "poorLinks" }, { condition: "faultyDisk" }],
    0,
    1,
  ],
])("ranks %s", (_name, differences, batches, expected) => {
  const idle = { links: 0, lags: false, isLeaving: false, isOverloaded: false, single: 0, splitRead: 0 };
  const members = differences.map((difference) => ({
    ...idle,
    lacksIndexes: false,
    condition: "healthy" as const,
    ...difference,
  }));
  expect(leadersOf({ members, firstLeader: 2, coordinator: 2, batches, redirected: 0 }).at(-1)?.at).toBe(expected);
});
