/** Makes a job's first attempt on lanes. Whatever gets no result there is then sent home, without a pause. */

import { coverageProbe } from "../../base/index.ts";
import {
  CONFLICT,
  type CommandSpec,
  type ErrorReply,
  LANE_REFUSALS,
  NEEDS_COORDINATOR,
  OK,
} from "../../execution/commands/index.ts";
import { scriptIdOf } from "../../service/dispatch/scripts/index.ts";
import type { Task } from "../client/index.ts";
import { type Lane, LaneKind } from "../lanes/index.ts";
import {
  type Command,
  elementsOf,
  errorKindOf,
  type Frame,
  isError,
  isOwnError,
  isRetryable,
  lineOf,
} from "../wire/index.ts";
import { isRefusal } from "./attempts.ts";
import { deliver } from "./batch.ts";
import type { Caller } from "./caller.ts";
import type { Part } from "./part.ts";
import { hasSeveralShards, NO_SHARD, orderOf, shardOf } from "./shards.ts";

/** After these errors a request has had no effect, and its home may run it, or must log the denial. */
const REFUSALS: ReadonlySet<string | undefined> = new Set(["MOVED", "NOPERM", "NOAUTH", "READONLY", "EXECABORT"]);

const isRefusedWith = (error: Frame, { text }: ErrorReply): boolean => lineOf(error).endsWith(text);

function onRefused({ lanes, shared }: Caller, error: Frame | undefined): void {
  coverageProbe("proxy: lane's request goes home");
  shared.counts.laneFallbacks += 1;
  if (error === undefined) shared.counts.repeats += 1;
  else if (isRefusedWith(error, LANE_REFUSALS.largeReply)) lanes.stayHome();
}

function laneFor({ lanes }: Caller, part: Part): Lane | undefined {
  const { shard, attempts, commands, replyCount } = part;
  if (shard === NO_SHARD || !attempts.isRepeatable) return undefined;
  const bytes = commands.reduce((sum, command) => sum + command.bytes.length, 0);
  const writes = part.has("script") || part.has("longWrite") ? LaneKind.scripts : LaneKind.writes;
  return lanes.find({ shard, kind: attempts.isNumbered ? writes : LaneKind.reads, commands: replyCount, bytes });
}

/**
 * Each part must have its session, and no earlier attempt. Returns false, and sends nothing, unless all parts get lanes.
 * The others would have to wait for them.
 */
export function* attemptOnLanes(caller: Caller, parts: readonly Part[]): Task<boolean> {
  const { lanes } = caller;
  const found = parts.map((part) => laneFor(caller, part));
  if (found.includes(undefined)) return false;
  for (let at = 0; at < parts.length; at += 1) {
    const [part, lane] = [parts[at] as Part, found[at] as Lane];
    if (part.attempts.isNumbered) lanes.recordWrite(part.shard);
    lanes.begin(lane);
    part.onLane = lanes.end(lane, part.send(lane), part.attempts.hedging === "costly");
  }
  yield* lanes.awaitReplies();
  for (const part of parts) {
    const replies = part.onLane?.replies as Frame[];
    const reply = replies[part.replyCount - 1];
    if (reply !== undefined) part.onLane = undefined;
    if (reply !== undefined && part.has("script")) learnScripts(caller, part.commands, reply);
    if (reply === undefined) part.attempts.onLaneEnd("unanswered");
    else if (REFUSALS.has(errorKindOf(reply))) part.attempts.onLaneEnd("refused");
    else if (part.settle(replies, 0) === "unknown") {
      yield* part.attempts.fence();
      part.giveUp();
    }
    if (part.isDone) caller.shared.counts.laneCommands += part.replies.length;
    else onRefused(caller, reply);
  }
  return true;
}

/**
 * The home's refusal of a repetition says nothing about the attempt on a lane that was only slow, so this waits for that.
 * Returns the lane's replies if they are a result, which then replaces the refusal.
 */
export function* awaitSlowLane(
  { upstream, shared }: Caller,
  part: Part,
  atHome: Frame | undefined,
): Task<Frame[] | undefined> {
  const { onLane, attempts, replyCount } = part;
  const isResult = (reply: Frame): boolean => !isError(reply) || (replyCount === 1 && isOwnError(reply));
  if (onLane === undefined || !attempts.isNumbered || atHome === undefined || isResult(atHome)) return undefined;
  const willRepeat = isRetryable(atHome, shared.sites.hasStandby) || errorKindOf(atHome) === "INDETERMINATE";
  while (!willRepeat && onLane.replies.length < replyCount && !onLane.lane.isClosed) yield upstream.pause.wakeAtTick();
  const reply = onLane.replies[replyCount - 1];
  if (reply === undefined) return undefined;
  part.onLane = undefined;
  if (isResult(reply)) return onLane.replies;
  if (isRefusal(reply)) attempts.onLaneEnd("refused");
  return undefined;
}

/** Even the only shard escalates a script, for example one that counts subscribers. */
function learnScripts(caller: Caller, commands: readonly Command[], reply: Frame): void {
  const { scripts } = caller.shared;
  const isOnlyShard = !hasSeveralShards(caller);
  if (isError(reply) ? !isRefusedWith(reply, LANE_REFUSALS.otherShards) : isOnlyShard && scripts.isEmpty) return;
  const idOf = ({ spec, args }: Command): number => scriptIdOf(spec as CommandSpec, args);
  if (isError(reply)) {
    // Any of several scripts may be the cause, so none of them skips its shard, as after a conflict.
    const ids = new Set(commands.filter(({ kind }) => kind === "script").map(idOf));
    for (const id of ids) scripts.escalated(id, ids.size === 1 ? NEEDS_COORDINATOR : CONFLICT);
    return;
  }
  const results = elementsOf(reply);
  for (let at = 0; at < results.length; at += 1) {
    const command = commands[at];
    if (command?.kind !== "script" || isError(results[at] as Frame)) continue;
    if (isOnlyShard) scripts.ranOnOnlyShard(idOf(command));
    else scripts.ranOnShard(idOf(command), OK);
  }
}

/** The lookups of a batch that go to one shard. */
interface ShardReads {
  readonly shard: number;
  readonly kind: LaneKind;
  commands: number;
  bytes: number;
  lane: Lane | undefined;
  replies: readonly Frame[];
  delivered: number;
}

/** Returns the shards of a batch, and that of each command. Returns undefined unless all are lookups of single shards. */
function splitReads(caller: Caller, commands: readonly Command[]): [all: ShardReads[], each: ShardReads[]] | undefined {
  const all: ShardReads[] = [];
  const each: ShardReads[] = [];
  for (const command of commands) {
    const shard = command.kind === "lookup" ? shardOf(caller, command) : NO_SHARD;
    if (shard === NO_SHARD) return undefined;
    let reads: ShardReads | undefined;
    for (const other of all) if (other.shard === shard) reads = other;
    if (reads === undefined) {
      reads = { shard, kind: LaneKind.reads, commands: 0, bytes: 0, lane: undefined, replies: [], delivered: 0 };
      all.push(reads);
    }
    reads.commands += 1;
    reads.bytes += command.bytes.length;
    each.push(reads);
  }
  return [all, each];
}

/**
 * Delivers the replies up to the first read that fails, and returns their number. The caller must repeat all others, so
 * that none reads older data than an earlier one.
 */
export function* readOnLanes(caller: Caller, commands: readonly Command[]): Task<number> {
  const { lanes, shared, costs } = caller;
  const split = splitReads(caller, commands);
  if (split === undefined) return 0;
  const [all, each] = split;
  if (all.length > 1 && orderOf(caller) === "yes") {
    shared.counts.orderedCommands += commands.length;
    return 0;
  }
  // The replies wait here until all have arrived, whereas the home sends them only as fast as the client reads.
  if (commands.length > costs.lookupsMax) return 0;
  for (const reads of all) reads.lane = lanes.find(reads);
  if (all.some(({ lane }) => lane === undefined)) return 0;
  for (const { lane } of all) lanes.begin(lane as Lane);
  for (let at = 0; at < commands.length; at += 1) each[at]?.lane?.send((commands[at] as Command).bytes);
  for (const reads of all) reads.replies = lanes.end(reads.lane as Lane, reads.commands).replies;
  yield* lanes.awaitReplies();
  let done = 0;
  for (const reads of each) {
    const reply = reads.replies[reads.delivered];
    if (reply === undefined || (isError(reply) && !isOwnError(reply))) {
      onRefused(caller, reply);
      break;
    }
    deliver(caller, commands[done] as Command, reply);
    reads.delivered += 1;
    done += 1;
  }
  shared.counts.laneCommands += done;
  return done;
}
