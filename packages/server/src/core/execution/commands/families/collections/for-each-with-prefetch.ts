import { inRanges, type Steps } from "../../../../base/index.ts";
import { CommandAborted } from "../../../../storage/btree/index.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { type CommandContext, type Handler, type Reply } from "../../types.ts";
import type { Edit } from "./in-place-editor.ts";

type Args = readonly Uint8Array[];

interface Searchable<T = Uint8Array> {
  readonly context?: Pick<CommandContext, "isPreempted">;
  /** `previous` is the argument before the member, if the members alternate with other arguments such as scores. */
  prefetch(member: T, previous?: T): void;
}

interface Changeable extends Searchable {
  expectChanges(count: number): void;
  save(): void;
}

/**
 * Runs `step` for each member. If a step aborts the command because a page is not in memory, this first looks up the
 * remaining members, so that all their missing pages are fetched together. Running the command again for each page
 * would take quadratic time.
 */
export function forEachWithPrefetch<T>(
  collection: Searchable<T>,
  members: readonly T[],
  step: (member: T, at: number) => void,
): void {
  let at = 0;
  try {
    for (; at < members.length; at += 1) step(members[at] as T, at);
  } catch (error) {
    if (error instanceof CommandAborted) prefetch(collection, members, at + 1, 1);
    throw error;
  }
}

/** Works like `forEachWithPrefetch`, and yields after every `stepItems` members. */
export function* forEachInSteps<T>(
  collection: Searchable<T>,
  members: readonly T[],
  stepItems: number,
  step: (member: T, at: number) => void,
): Steps {
  let at = 0;
  try {
    for (; at < members.length; at += 1) {
      if (at > 0 && at % stepItems === 0) yield;
      step(members[at] as T, at);
    }
  } catch (error) {
    if (!(error instanceof CommandAborted)) throw error;
    const rest = members.slice(at + 1);
    yield* inRanges(rest.length, stepItems, (from, to) => prefetch(collection, rest.slice(from, to), 0, 1));
    throw error;
  }
}

/**
 * Call this with an error that is about to be thrown again. If it is a cache miss, `readAhead` runs until it misses a
 * page itself, or finds an error, which the command's next run reports. It does not run at a limit, where its charges
 * could change the command's error.
 */
export function readAheadAfter(error: unknown, context: CommandContext, readAhead: () => void): void {
  if (!(error instanceof CommandAborted && context.charge(0))) return;
  try {
    readAhead();
  } catch (later) {
    if (!(later instanceof CommandAborted || later instanceof ReplyError)) throw later;
  }
}

/**
 * Maps items that do not depend on each other. After a cache miss it calls `readAhead` for the remaining ones, so that
 * their missing pages are fetched together.
 */
export function mapWithPrefetch<T, Result>(
  context: CommandContext,
  items: readonly T[],
  map: (item: T, at: number) => Result,
  readAhead: (item: T, at: number) => void = map,
): Result[] {
  const results: Result[] = [];
  try {
    for (let at = 0; at < items.length; at += 1) results.push(map(items[at] as T, at));
    return results;
  } catch (error) {
    for (let at = results.length + 1; at < items.length; at += 1)
      readAheadAfter(error, context, () => readAhead(items[at] as T, at));
    throw error;
  }
}

/**
 * Works like `forEachWithPrefetch` for the members at `from`, `from + stride` and so on, but needs no array or closure.
 * Returns the number of steps that returned true.
 */
export function changeMembers<Target extends Changeable, Input = undefined>(
  target: Target,
  args: Args,
  from: number,
  stride: 1 | 2,
  step: (target: Target, args: Args, at: number, input: Input) => boolean,
  input?: Input,
): number {
  if (from + stride >= args.length) return step(target, args, from, input as Input) ? 1 : 0;
  target.expectChanges(Math.ceil((args.length - from) / stride));
  let count = 0;
  let at = from;
  try {
    for (; at < args.length; at += stride) if (step(target, args, at, input as Input)) count += 1;
  } catch (error) {
    if (error instanceof CommandAborted) prefetch(target, args, at + stride, stride);
    throw error;
  }
  return count;
}

/** Returns the handler of a command such as `SREM key member...`, which counts the members that `step` has changed. */
export function forEachMember<Target extends Changeable>(
  edit: Edit<Target>,
  step: (target: Target, args: Args, at: number) => boolean,
  ifMissing?: Reply,
): Handler {
  const change = (target: Target, args: Args): Reply => {
    const count = changeMembers(target, args, 1, 1, step);
    if (count > 0) target.save();
    return integer(count);
  };
  return (context, slot, args) => edit(context, slot, args, args.length === 2, change, undefined, ifMissing);
}

function prefetch<T>(collection: Searchable<T>, args: readonly T[], from: number, stride: 1 | 2): void {
  // In a preempted read each lookup would only throw, which costs more than finding a member.
  for (let at = from; at < args.length && collection.context?.isPreempted !== true; at += stride) {
    try {
      collection.prefetch(args[at] as T, stride === 2 ? args[at - 1] : undefined);
    } catch (error) {
      if (!(error instanceof CommandAborted)) throw error;
    }
  }
}
