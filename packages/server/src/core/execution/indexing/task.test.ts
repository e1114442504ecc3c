import { expect, test } from "vitest";
import type { Work } from "../../segments/index.ts";
import { ADMISSION_LIMITS, AdmissionControl } from "../admission/index.ts";
import { Task } from "./task.ts";

test("long work ends with the time of its iteration, however many tasks there are", () => {
  let nowMs = 0;
  function* endless(): Work {
    for (;;) {
      nowMs += 1;
      yield 2 ** 20;
    }
  }
  const env = { monotonicMs: () => nowMs, requestIteration: () => undefined };
  const admission = new AdmissionControl({ env, store: { memtableBytes: 0, flush: () => undefined } });
  for (let tasks = 1; tasks <= 3; tasks += 1) {
    const task = new Task({ env, admission }, endless(), expect.unreachable as () => void);
    admission.runIteration();
    expect([nowMs, task.hasEnded]).toEqual([ADMISSION_LIMITS.iterationMs * tasks, false]);
  }
});

test("the work between waits counts towards a task's time slices", () => {
  let nowMs = 0;
  function* waiting(): Work {
    for (let waits = 0; waits < 12; waits += 1) {
      nowMs += 1;
      yield (resume) => resume();
    }
  }
  const env = { monotonicMs: () => nowMs, requestIteration: () => undefined };
  const admission = new AdmissionControl({ env, store: { memtableBytes: 0, flush: () => undefined } });
  const share = { client: undefined, usedSlices: 0 };
  const task = new Task({ env, admission }, waiting(), expect.unreachable as () => void, share);
  while (!task.hasEnded) admission.runIteration();
  expect(share.usedSlices).toBeCloseTo(4);
});
