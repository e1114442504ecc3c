import { expect, test } from "vitest";
import type { Work } from "../../segments/index.ts";
import { AdmissionControl } from "../admission/index.ts";
import { Task } from "./task.ts";

test("long work takes only two time slices of an iteration, however many tasks there are", () => {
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
    expect([nowMs, task.hasEnded]).toEqual([6 * tasks, false]);
  }
});
