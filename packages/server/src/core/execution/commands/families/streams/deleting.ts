import { EMPTY_BYTES, type Slot, type Steps } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { NOTED } from "../../machinery/events/rules.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE, ONE_KEY, type Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { parseIntegerAtLeast } from "../collections/members.ts";
import { Group } from "./groups.ts";
import { type EntryId, parseId } from "./id.ts";
import { type DeletionPolicy, isDeletionPolicy, References } from "./references.ts";
import { eachIdInSteps, Stream } from "./stream.ts";

type Args = readonly Uint8Array[];

const NO_IDS = err("IDS option is required");
const COUNT_NOT_POSITIVE = err("Number of IDs must be a positive integer");
const COUNT_TOO_LARGE = err("The `numids` parameter must match the number of arguments");

const NOT_FOUND = integer(-1);
const DELETED = ONE;
const STILL_REFERENCED = integer(2);

interface DeletionOptions {
  readonly policy: DeletionPolicy;
  /** As in Redis, an invalid ID is an error only if the stream and the group exist. */
  readonly ids: Args;
}

/** Parses `[KEEPREF | DELREF | ACKED] IDS numids id [id ...]`, in either order, from position `from`. */
function deletionOptions(args: Args, from: number): DeletionOptions {
  let policy: DeletionPolicy | undefined;
  let ids: Args | undefined;
  for (let at = from; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (isDeletionPolicy(option) && policy === undefined) policy = option;
    else if (option === "ids" && at + 1 < args.length) {
      const count = parseIntegerAtLeast(arg(args, at + 1), 1, COUNT_NOT_POSITIVE);
      ids = args.slice(at + 2, at + 2 + count);
      if (ids.length < count) throw new ReplyError(COUNT_TOO_LARGE);
      at += 1 + count;
    } else throwSyntaxError();
  }
  if (ids === undefined) throw new ReplyError(NO_IDS);
  return { policy: policy ?? "keepref", ids };
}

/** Deletes entries under a policy. With a group, it deletes only the entries that it can acknowledge for that group. */
function* deleteEach(stream: Stream, { policy, ids }: DeletionOptions, group: Group | undefined): Steps<Reply> {
  const parsed = ids.map((text) => parseId(text));
  const references = policy === "keepref" ? undefined : new References(stream);
  const { count } = stream.entries;
  let isChanged = false;
  const deleteOne = (id: EntryId): Reply => {
    if (group !== undefined) {
      const pending = group.pending(id);
      if (pending === undefined) return NOT_FOUND;
      group.removePending(id, pending);
      isChanged = true;
    }
    if (policy === "acked" && references?.has(id) === true) return STILL_REFERENCED;
    if (policy === "delref" && references?.remove(id) === true) isChanged = true;
    if (!stream.delete(id)) return group === undefined ? NOT_FOUND : DELETED;
    isChanged = true;
    return DELETED;
  };
  const replies: Reply[] = [];
  yield* eachIdInSteps(
    stream,
    parsed,
    (id) => replies.push(deleteOne(id)),
    (id) => {
      stream.entries.prefetchPath(id, EMPTY_BYTES);
      group?.prefetchPending(id, group.pending(id)?.consumer);
      references?.prefetch(id);
    },
    1 + (references?.groupCount ?? 0),
  );
  if (isChanged) stream.save();
  if (stream.entries.count < count) stream.collection.noteEvent("xdel");
  return array(replies);
}

function* deleteEntries(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = deletionOptions(args, 1);
  const stream = Stream.find(context, slot, arg(args, 0));
  return stream === undefined ? array(options.ids.map(() => NOT_FOUND)) : yield* deleteEach(stream, options, undefined);
}

function* acknowledgeAndDelete(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = deletionOptions(args, 2);
  const stream = Stream.find(context, slot, arg(args, 0));
  const group = stream && Group.find(stream, arg(args, 1));
  if (stream === undefined || group === undefined) return array(options.ids.map(() => NOT_FOUND));
  return yield* deleteEach(stream, options, group);
}

/** Commands that delete entries with regard to the consumer groups. */
export const deletingCommands: readonly CommandSpec[] = defineCommands("stream", [
  {
    name: "xdelex",
    syntax: "XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
    summary:
      "Deletes entries. DELREF also removes them from the pending entries of all groups. ACKED deletes only " +
      "those that all groups have acknowledged. Returns 1 (deleted), 2 (kept) or -1 (missing) for each.",
    since: "8.2.0",
    complexity: "O(M G log N) for M IDs, G groups and N entries",
    duration: "short",
    opcode: 498,
    level: 3,
    arity: -5,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["array"],
    events: NOTED,
    check: toCheck((args) => deletionOptions(args, 1)),
    ...alwaysInSteps(deleteEntries),
  },
  {
    name: "xackdel",
    syntax: "XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
    summary:
      "Acknowledges entries for a group and deletes them as XDELEX does. Returns -1 for each that was not pending.",
    since: "8.2.0",
    complexity: "O(M G log N) for M IDs, G groups and N entries",
    duration: "short",
    opcode: 499,
    level: 3,
    arity: -6,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update delete"],
    replies: ["array"],
    events: NOTED,
    check: toCheck((args) => deletionOptions(args, 2)),
    ...alwaysInSteps(acknowledgeAndDelete),
  },
]);
