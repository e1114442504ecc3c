/**
 * Handlers that run in steps, so that a large command can pause between two time slices. Such a handler is a coroutine
 * that yields after about a millisecond of work. It follows these rules:
 * - It changes nothing before its last step, so nobody sees a part of its changes.
 * - It keeps nothing in objects that commands share, such as `packer`, because other commands run during a pause.
 * - It calls `beforeCommit` before its first write, because the cache may have evicted rows during a pause.
 * - Its reply, its charges and its changes do not depend on where it pauses, which differs between replicas.
 */

import type { Slot, Steps } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import type { CommandContext, Handler, Reply } from "../../types.ts";

type Args = readonly Uint8Array[];

/** Returns the steps of a command, or undefined if the command's ordinary handler is to run it. */
export type StepHandler = (context: CommandContext, slot: Slot, args: Args) => Steps<Reply> | undefined;

/** Runs steps until they end or the time slice does. Without `context.slices`, as in a script, they never pause. */
function runSteps({ slices }: CommandContext, steps: Steps<Reply>): Reply {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (slices?.shouldSuspendAfterStep() !== true) continue;
    slices.steps = steps;
    abortCommand();
  }
}

/** Returns a handler that continues the suspended steps, or starts new ones, or else calls `run`. */
export const withSteps =
  (inSteps: StepHandler, run: Handler): Handler =>
  (context, slot, args) => {
    const steps = context.slices?.steps ?? inSteps(context, slot, args);
    return steps === undefined ? run(context, slot, args) : runSteps(context, steps);
  };

export interface StepFields {
  readonly run: Handler;
  readonly runsInSlices: true;
}

/** Returns the fields for the declaration of a command that has no other handler. */
export const alwaysInSteps = (
  inSteps: (context: CommandContext, slot: Slot, args: Args) => Steps<Reply>,
): StepFields => ({
  run: (context, slot, args) => runSteps(context, context.slices?.steps ?? inSteps(context, slot, args)),
  runsInSlices: true,
});

/** The number of elements that a step handles, if each is looked up in this many collections. */
export const stepElementsOf = (context: CommandContext, collections = 1): number =>
  Math.ceil(context.pages.paging.stepElements / Math.max(1, collections));

/** Aborts the command unless all that is needed to write the key is still in memory. Do not yield after this. */
export function beforeCommit(context: CommandContext, slot: Slot, key: Uint8Array): void {
  if (context.slices?.mayCommit([{ slot, key, row: null }]) === false) abortCommand();
}
