import { expect, test } from "vitest";
import { integer, OK } from "../../execution/commands/index.ts";
import { CHECK_PROGRESS_CODEC, COMPARE_PROGRESS } from "../../execution/state-machine/index.ts";
import type { ComparisonMessage } from "../messages/index.ts";
import type { Request } from "../replica/index.ts";
import { CheckSchedule, IDLE_STORE_WAIT_MS } from "./check-schedule.ts";
import { COMPARISON_LIMITS, POLL_MS } from "./limits.ts";
import { END_POSITION } from "./row-hash.ts";

/** Returns the time at which a leader begins a due background check, if its store writes until `busyUntilMs`. */
function startOfCheck(busyUntilMs: number): number {
  let nowMs = 0;
  const leader = {
    leads: true,
    term: 1,
    requests: { canSubmit: false },
    stateMachine: {
      applied: { term: 1, confState: { voters: [], votersOutgoing: [] } },
      comparison: { progress: { request: 0, endedRequest: 0, endedAtMs: 0, missed: [] } },
    },
  };
  const store = { isWriting: true };
  const schedule = new CheckSchedule({
    env: { monotonicMs: () => nowMs, random32: () => 1 },
    clock: { timeMs: () => 1 },
    limits: { ...COMPARISON_LIMITS, startDelayMs: 0 },
    map: { current: {} },
    replicas: new Map([[1, leader]]),
    store,
  } as never);
  for (; nowMs < 2 * IDLE_STORE_WAIT_MS; nowMs += POLL_MS) {
    store.isWriting = nowMs < busyUntilMs;
    schedule.resume(nowMs);
    if (schedule.check !== undefined) break;
  }
  return nowMs;
}

test("a background check begins when the store is idle, because the shard would wait for its write batches", () => {
  expect(startOfCheck(0)).toBe(0);
  expect(startOfCheck(4 * POLL_MS)).toBe(4 * POLL_MS);
});

test("a store that never rests delays a background check only for a while", () => {
  expect(startOfCheck(Number.POSITIVE_INFINITY)).toBe(IDLE_STORE_WAIT_MS);
});

/** Runs a check of two ranges in term 7, and returns its `equalTerm`. `flaw` concerns replica 3 in the first range. */
function equalTermAfter(before: number, flaw?: "differs" | "is silent"): number {
  let nowMs = 0;
  const progress = { request: 0, endedRequest: 0, endedAtMs: 0, completeAtMs: 0, missed: [], equalTerm: before };
  const comparison: { progress: { endedAtMs: number; equalTerm: number; next?: unknown } } = { progress };
  const submitWrite = (request: Request, [argument]: Uint8Array[]): void => {
    if (request.spec === COMPARE_PROGRESS) comparison.progress = CHECK_PROGRESS_CODEC.decode(argument!);
    request.complete(integer(1));
  };
  const send = (_: unknown, message: ComparisonMessage): void => {
    const isFirst = comparison.progress.next === undefined;
    const isFlawed = isFirst && message.replica === 3;
    if (isFlawed && flaw === "is silent") return;
    const digest = { hash: isFlawed && flaw === "differs" ? 2 : 1, rows: 1, end: isFirst ? "m" : END_POSITION };
    const body = message.body.kind === "hash" ? { kind: "hashed", ...digest } : { kind: "saved", rows: [] };
    schedule.check?.onAnswer({ ...message, body } as never);
  };
  const applied = { term: 7, confState: { voters: [1, 2, 3], votersOutgoing: [] } };
  const requests = { canSubmit: true, submitWrite };
  const replicas = [1, 2, 3].map((node) => ({ node, replica: node }));
  const schedule = new CheckSchedule({
    env: { monotonicMs: () => nowMs, random32: () => 1, log() {} },
    clock: { timeMs: () => 1 },
    limits: { ...COMPARISON_LIMITS, startDelayMs: 0, missingMs: 0 },
    counts: { differences: 0 },
    map: { current: { nodes: new Map(), shards: [{ group: 1, replicas }] } },
    mapChanges: { changeComparison: (_: unknown, complete: (reply: unknown) => void) => complete(OK) },
    hints: { isUp: () => true, isVoteOnly: () => false },
    replicas: new Map([[1, { group: 1, leads: true, term: 7, requests, stateMachine: { applied, comparison } }]]),
    store: {},
    wake() {},
    send,
  } as never);
  for (; nowMs < 60_000; nowMs += POLL_MS) schedule.resume(nowMs);
  expect(comparison.progress.endedAtMs).toBe(1);
  return comparison.progress.equalTerm;
}

test("a check that finds all voters equal records its term", () => {
  expect(equalTermAfter(3)).toBe(7);
});

test.each(["differs", "is silent"] as const)("a check rules out no split if a voter %s in one range", (flaw) => {
  expect(equalTermAfter(3, flaw)).toBe(3);
});
