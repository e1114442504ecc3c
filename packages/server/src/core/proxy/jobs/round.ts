/**
 * A *round* is the writes that a client has sent while its previous job was in flight, with the reads among them. They
 * are sent as one transaction under one sequence number, so a repetition can neither reorder them nor run a part twice.
 */

import type { Task } from "../client/index.ts";
import type { Command, Frame } from "../wire/index.ts";
import { deliver } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { attemptOnLanes, awaitSlowLane } from "./lane-attempts.ts";
import { runLateCommands } from "./late-commands.ts";
import { Part } from "./part.ts";
import type { RoundPlan } from "./round-plan.ts";
import { NO_SHARD } from "./shards.ts";

/**
 * Sends the parts together until each has its replies. Before each attempt it asks `mayAttempt`, and stops if that
 * returns false.
 */
export function* runParts(caller: Caller, parts: readonly Part[], mayAttempt?: () => boolean): Task {
  const { upstream, writes } = caller;
  try {
    for (let open = parts; open.length > 0; open = open.filter(({ isDone }) => !isDone)) {
      const mayHaveToWait = writes.mayHaveToWait && !open.some(({ attempts }) => attempts.isInDoubt);
      let mayContinue = !mayHaveToWait || (yield* writes.awaitTurn(upstream));
      mayContinue &&= upstream.isCurrent || (yield* upstream.connect());
      if (mayAttempt?.() === false) return;
      const failed = mayContinue ? yield* attempt(caller, open, open === parts, mayAttempt) : undefined;
      if (failed !== undefined) mayContinue = yield* upstream.retry(failed.attempts.error);
      else if (mayContinue) upstream.pause.end();
      if (!mayContinue) yield* giveUp(open);
    }
  } finally {
    for (const part of parts) part.release();
  }
}

/** Ends the parts that cannot be sent any more. */
function* giveUp(parts: readonly Part[]): Task {
  const open = parts.filter(({ isDone }) => !isDone);
  for (const part of open) part.inquire();
  for (const part of open) {
    yield* part.awaitStoredReply();
    while (!part.isDone) part.giveUp();
  }
}

/** Makes one attempt for each part. Returns a part that has to be repeated after a pause, if there is one. */
function* attempt(
  caller: Caller,
  parts: readonly Part[],
  isFirst: boolean,
  mayAttempt?: () => boolean,
): Task<Part | undefined> {
  const { upstream } = caller;
  for (const part of parts) {
    const verdict = part.attempts.borrow() ? undefined : yield* part.attempts.prepare();
    if (verdict === "unknown") part.giveUp();
    if (verdict !== undefined) return verdict === "repeat" ? part : undefined;
  }
  if (mayAttempt?.() === false) return undefined;
  if (isFirst && (yield* attemptOnLanes(caller, parts))) return undefined;
  const counts = parts.map((part) => part.send(upstream));
  const kinds = parts.map(({ attempts }) => attempts.hedging);
  const hedging = kinds.includes(undefined) ? undefined : kinds.includes("costly") ? "costly" : "cheap";
  const exchange = yield* upstream.exchange(
    counts.reduce((sum, count) => sum + count),
    { hedging },
  );
  let failed: Part | undefined;
  let from = 0;
  for (const [at, part] of parts.entries()) {
    const late = part.onLane && (yield* awaitSlowLane(caller, part, exchange.replies[from + part.replyCount - 1]));
    const verdict = late ? part.settle(late, 0) : part.settle(exchange.replies, from, exchange.otherAttempts);
    from += counts[at] as number;
    if (verdict === "repeat") failed = part;
    if (verdict !== "unknown") continue;
    yield* part.attempts.fence();
    part.giveUp();
  }
  return failed;
}

/**
 * The plan's commands must be the only ones that the job has taken. Returns false if none has run, because their replies
 * are too large for one round, or a silent round was refused. They are then back in the input.
 */
export function* runRound(caller: Caller, plan: RoundPlan): Task<boolean> {
  const { input, shared, costs } = caller;
  const { concurrent, crossShard } = plan.parts;
  const fromMs = shared.env.monotonicMs();
  yield* runParts(caller, concurrent);
  if (concurrent[0]?.replies.length === 0) {
    input.putBack(input.taken);
    input.forgetTaken();
    return false;
  }
  if (crossShard !== undefined) yield* runParts(caller, [crossShard]);
  if (concurrent.length > 0 || crossShard !== undefined)
    costs.onRoundEnd(shared.env.monotonicMs() - fromMs, plan.longWrites, shared.order.fastestWriteMs);
  shared.counts.orderedCommands += plan.orderedCommands;
  const replies = plan.partOf
    .toReversed()
    .map((part) => part?.replies.pop())
    .reverse();
  if (replies.includes(undefined)) yield* runLateCommands(caller, replies);
  for (let at = 0; at < replies.length; at += 1) deliver(caller, input.taken[at] as Command, replies[at] as Frame);
  costs.onRoundReplies(replies as Frame[]);
  caller.upstream.clearCacheIfInDoubt();
  return true;
}

/** Sends a command that joins no round, over the client's own connection. */
export function* runAlone(caller: Caller, command: Command): Task {
  const part = new Part(caller, NO_SHARD).add(command);
  yield* runParts(caller, [part]);
  deliver(caller, command, part.replies[0] as Frame);
  caller.upstream.clearCacheIfInDoubt();
}
