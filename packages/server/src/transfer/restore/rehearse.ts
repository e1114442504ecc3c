import { Rehearsal, type RehearsalResult } from "../../core/archive/index.ts";
import type { GroupRows, ReplayInput } from "../archive/types.ts";
import { type ReplayOptions, ReplayRunner } from "./replay-runner.ts";

/** Replays a base up to the `next` one, and compares their rows. The runs must reach the time from which `next` is usable. */
export async function rehearse(
  input: Omit<ReplayInput, "point">,
  next: readonly GroupRows[],
  options: ReplayOptions,
): Promise<RehearsalResult> {
  const runner = new ReplayRunner(options);
  try {
    const older = await runner.load(input.map, input.base);
    const newer = await runner.load(input.map, next);
    const rehearsal = new Rehearsal(older.replay, newer.replay);
    await runner.forEachRun("replaying the log", undefined, input.runs(), (run) => runner.run(rehearsal.apply(run)));
    return await runner.run(rehearsal.compare());
  } finally {
    await runner.close();
  }
}
