import { expect, test } from "vitest";
import { clusterId, type NodeId, nodeId } from "../../base/index.ts";
import { type ClusterMap, emptyMap, type NodeInfo } from "../cluster/index.ts";
import { ClockVotes } from "./clock-votes.ts";
import { ClusterClock } from "./cluster-clock.ts";

const DAY_MS = 86_400_000;
const START_MS = 1_800_000_000_000;
const HINT_MS = 500;
const node = (number: number): NodeId => nodeId(number.toString(16).padStart(40, "0"));

/** The view of node 0. `errors` has the error of each node's wall clock, or undefined for a node that is down. */
class View {
  nowMs = 0;
  errors: (number | undefined)[];
  readonly logged: string[] = [];
  readonly clock: ClusterClock;
  readonly map = { current: emptyMap(clusterId("c".repeat(40))) };

  constructor(...errors: (number | undefined)[]) {
    this.errors = errors;
    const env = {
      monotonicMs: () => this.nowMs,
      wallMs: () => START_MS + this.nowMs + this.errors[0]!,
      log: (_: string, message: string) => void this.logged.push(message),
    };
    this.clock = new ClusterClock(node(0), env, () => errors.map((_, at) => node(at)), new ClockVotes(this.map));
    this.hear();
  }

  get errorMs(): number {
    return this.clock.timeMs() - START_MS - this.nowMs;
  }

  hear(delayMs = 0): void {
    for (const [at, errorMs] of this.errors.entries()) {
      if (at === 0 || errorMs === undefined) continue;
      const reportedMs = (this.errors[0] ?? 0) - errorMs;
      this.clock.heard(node(at), START_MS + this.nowMs + errorMs - delayMs, this.nowMs, reportedMs);
    }
    this.clock.tick(this.nowMs);
  }

  /** Returns the errors that the node's time has had meanwhile. */
  run(ms: number, errors = this.errors): number[] {
    this.errors = errors;
    const seen = new Set([this.errorMs]);
    for (let left = ms; left > 0; left -= HINT_MS) {
      this.nowMs += HINT_MS;
      this.hear();
      seen.add(this.errorMs);
    }
    return [...seen];
  }
}

test("the first message of a peer with the same time makes the time known", () => {
  expect(new View(0, undefined, undefined).clock.timeMs()).toBe(0);
  expect(new View(0, 30, undefined).errorMs).toBe(0);
});

test("a single node trusts its clock", () => {
  expect(new View(0).run(HINT_MS, [DAY_MS])).toEqual([DAY_MS]);
});

test("small corrections are followed, but do not add up against a majority", () => {
  const view = new View(0, 0, 0);
  expect(view.run(2_000, [800, 0, 0])).toEqual([800]);
  for (let step = 2; step < 10; step += 1) view.run(HINT_MS, [800 * step, 0, 0]);
  expect(view.errorMs).toBe(0);
});

test.each([DAY_MS, -DAY_MS, 3_000, -3_000])("a step of %i ms needs a majority", (stepMs) => {
  expect(new View(0, 0, 0).run(20_000, [stepMs, 0, 0])).toEqual([0]);
  expect(new View(0, 0, 0).run(20_000, [stepMs, 0, undefined])).toEqual([0]);
  expect(new View(0, 0, 0).run(20_000, [0, stepMs, undefined])).toEqual([0]);
  expect(new View(0, 0, 0, 0, 0).run(20_000, [stepMs, stepMs, 0, 0, 0])).toEqual([0]);
  expect(new View(0, 0, 0).run(HINT_MS, [stepMs, stepMs, 0])).toEqual([0, stepMs]);
  expect(new View(0, 0, 0).run(3 * HINT_MS, [0, stepMs, stepMs])).toEqual([0, stepMs]);
});

test("a node that starts with a wrong clock takes the time of the others", () => {
  const view = new View(DAY_MS, 0, undefined);
  expect(view.clock.isSettling).toBe(true);
  view.run(3_000);
  expect(view.clock.state).toMatchObject({ isKnown: false, disagreeing: [{ node: node(1), offsetMs: -DAY_MS }] });
  view.run(1_500, [DAY_MS, 0, 0]);
  expect(view.errorMs).toBe(0);
  expect(view.clock.state).toEqual({ isKnown: true, isSkewed: true, offsetMs: DAY_MS, disagreeing: [] });
});

test("the messages that have queued up while the node was blocked say nothing about its clock", () => {
  const view = new View(0, 0, 0);
  view.run(2_000);
  view.nowMs += 20_000;
  for (let delayMs = 19_500; delayMs >= 0; delayMs -= HINT_MS) {
    view.hear(delayMs);
    expect([view.errorMs, view.clock.isFarAhead(START_MS + view.nowMs)]).toEqual([0, false]);
  }
  expect(view.logged).toEqual([]);
});

test("only a recent majority can tell that a timestamp is far ahead", () => {
  const view = new View(0, 0, 0);
  expect([4_000, 6_000].map((ms) => view.clock.isFarAhead(START_MS + ms))).toEqual([false, true]);
  view.run(15_000, [0, undefined, undefined]);
  expect(view.clock.isFarAhead(START_MS + DAY_MS)).toBe(false);
});

test("a node whose clocks have both stood still does not take its only peer's time for far ahead", () => {
  const view = new View(0, 0, undefined);
  view.run(3 * HINT_MS, [0, DAY_MS, undefined]);
  expect(view.clock.isFarAhead(START_MS + DAY_MS)).toBe(false);
});

test("a node that starts on an overloaded host learns the time from delayed hints", () => {
  const view = new View(0, undefined, undefined);
  view.errors = [0, 0, 0];
  view.hear(3_000);
  expect(view.errorMs).toBe(0);
});

test.for([
  ["a a a b c", [DAY_MS, DAY_MS, DAY_MS, 0, 0], 0],
  ["b c a a a", [0, 0, DAY_MS, DAY_MS, DAY_MS], 0],
  ["a a a b c", [0, 0, 0, DAY_MS, DAY_MS], DAY_MS],
  // Two machines could never outvote each other, so their nodes vote.
  ["b b a a a", [0, 0, DAY_MS, DAY_MS, DAY_MS], DAY_MS],
] as const)(
  "on the machines %s with clocks that are off by %j, the time is off by %i",
  ([machines, errors, expected]) => {
    const view = new View(0, 0, 0, 0, 0);
    const nodes = new Map(machines.split(" ").map((machine, at) => [node(at), { machine } as NodeInfo]));
    view.map.current = { ...view.map.current, nodes };
    expect(view.run(5_000, [...errors]).at(-1)).toBe(expected);
  },
);

test.for([
  { lost: [1, 2], isKnown: true },
  { lost: [], isKnown: false },
])("a machine with the whole meta group trusts its clock only if the others are lost: %j", ({ lost, isKnown }) => {
  const nodes = new Map(["a", "b", "c"].map((machine, at) => [node(at), { machine }]));
  const leaving = lost.map((at) => ({ node: node(at), why: "replaced" }));
  const votes = new ClockVotes({ current: { nodes, membership: { leaving } } as unknown as ClusterMap });
  const env = { monotonicMs: () => 0, wallMs: () => START_MS, log: () => {} };
  expect(new ClusterClock(node(0), env, () => [node(0)], votes).isKnown).toBe(isKnown);
});
