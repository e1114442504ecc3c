import { compareBytes, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { emits } from "../../machinery/events/rules.ts";
import { longWithOption } from "../../machinery/limits/duration.ts";
import { err, SYNTAX_ERROR, wrongArity } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  OK,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { Collection } from "../collections/collection.ts";
import { defineEdit } from "../collections/in-place-editor.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";
import { encodeFields } from "./entry.ts";
import { type EntryId, firstWithSameMs, ID_ZERO, idAt, idReply, isZero, type NewId, nextId, parseId } from "./id.ts";
import { eachIdInSteps, fastPath, STREAM, Stream, type StreamEditor } from "./stream.ts";
import { needsNoTrimming, type TrimOptions, trim, trimOptions } from "./trimming.ts";

type Args = readonly Uint8Array[];

const NOT_ABOVE_ZERO = err("The ID specified in XADD must be greater than 0-0");
const NOT_ABOVE_LAST = err("The ID specified in XADD is equal or smaller than the target stream top item");
const EXHAUSTED = err("The stream has exhausted the last possible ID, unable to add more items");

interface AddOptions extends TrimOptions {
  readonly fields: Args;
}

export function addOptions(args: Args, hasPolicies = true): AddOptions {
  const { trimming, mustExist, id, end } = trimOptions(args, true, hasPolicies);
  const fields = args.slice(end + 1);
  if (fields.length < 2 || fields.length % 2 === 1) throw new ReplyError(wrongArity("xadd"));
  if (id?.isAutoSequence === false && isZero(id.id)) throw new ReplyError(NOT_ABOVE_ZERO);
  return { trimming, mustExist, id, end, fields };
}

/** Returns the ID for a new entry, which must be greater than all earlier IDs. */
export function idFor({ lastId }: Pick<Stream, "lastId">, given: NewId, nowMs: number): EntryId {
  if (given === undefined) {
    const now = idAt(nowMs);
    if (compareBytes(now, lastId) > 0) return now;
  }
  const next = nextId(lastId);
  if (next === undefined) throw new ReplyError(EXHAUSTED);
  if (given === undefined) return next;
  const { id, isAutoSequence } = given;
  if (compareBytes(id, lastId) > 0) return id;
  // With `ms-*` and the milliseconds of the last entry, use the next sequence number if one is left.
  if (isAutoSequence && compareBytes(firstWithSameMs(next), id) === 0) return next;
  throw new ReplyError(NOT_ABOVE_LAST);
}

const edit = defineEdit(
  fastPath,
  (context, slot, key, row) => new Stream(new Collection(context, slot, key, STREAM, row)),
  ({ trimming }: AddOptions) => needsNoTrimming(fastPath.tree, fastPath.tree.count + 1, trimming),
);

function append(stream: Stream | StreamEditor, _args: Args, options: AddOptions): Reply {
  if (options.trimming !== undefined && stream instanceof Stream) return runToEnd(appendAndTrim(stream, options));
  // A stream that is edited in place has nothing to trim.
  const id = appendEntry(stream, options);
  stream.save();
  return idReply(id);
}

function appendEntry(stream: Stream | StreamEditor, { id: given, fields }: AddOptions): EntryId {
  const id = idFor(stream, given, stream.context.nowMs);
  stream.append(id, encodeFields(fields));
  return id;
}

function* appendAndTrim(stream: Stream, options: AddOptions): Steps<Reply> {
  const id = appendEntry(stream, options);
  if (options.trimming !== undefined && (yield* trim(stream, options.trimming)) > 0)
    stream.collection.noteEvent("xtrim");
  stream.save();
  return idReply(id);
}

/** With these options, trimming visits each pending entry. */
const mayVisitReferences = longWithOption(1, "acked", "delref");

function* addInSteps(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = addOptions(args);
  let slowPath: Steps<Reply> | undefined;
  const appendInPlace = (stream: Stream | StreamEditor): Reply => {
    if (!(stream instanceof Stream)) return append(stream, args, options);
    slowPath = appendAndTrim(stream, options);
    return NIL;
  };
  const reply = edit(context, slot, args, true, appendInPlace, options, options.mustExist ? NIL : undefined);
  return slowPath === undefined ? reply : yield* slowPath;
}

const add: Handler = (context, slot, args) => {
  const options = addOptions(args);
  return edit(context, slot, args, true, append, options, options.mustExist ? NIL : undefined);
};

function* trimNow(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const { trimming } = trimOptions(args, false);
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined || trimming === undefined) return ZERO;
  const removals = yield* trim(stream, trimming);
  if (removals > 0) stream.save();
  return integer(removals);
}

function* remove(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined) return ZERO;
  let removed = 0;
  const step = (id: EntryId): void => {
    if (stream.delete(id)) removed += 1;
  };
  const ids = args.slice(1).map((text) => parseId(text));
  yield* eachIdInSteps(stream, ids, step, (id) => stream.seek(id));
  if (removed > 0) stream.save();
  return integer(removed);
}

export const NO_SUCH_KEY: Reply = err("no such key");
const ADDED_NEGATIVE = err("entries_added must be positive");
const BELOW_GIVEN = err("The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
const BELOW_DELETED = err("The ID specified in XSETID is smaller than current max_deleted_entry_id");
const BELOW_TOP = err("The ID specified in XSETID is smaller than the target stream top item");
const BELOW_LENGTH = err("The entries_added specified in XSETID is smaller than the target stream length");

interface SetIdOptions {
  readonly id: EntryId;
  readonly added: number | undefined;
  readonly maxDeletedId: EntryId;
}

export function setIdOptions(args: Args): SetIdOptions {
  const id = parseId(arg(args, 1));
  let added: number | undefined;
  let maxDeletedId = ID_ZERO;
  for (let at = 2; at < args.length; at += 2) {
    const option = word(arg(args, at));
    const given = args[at + 1];
    if (option === "entriesadded" && given !== undefined) {
      parseInteger(given);
      added = parseIntegerAtLeast(given, 0, ADDED_NEGATIVE);
    } else if (option === "maxdeletedid" && given !== undefined) {
      maxDeletedId = parseId(given);
      if (compareBytes(id, maxDeletedId) < 0) throw new ReplyError(BELOW_GIVEN);
    } else throw new ReplyError(SYNTAX_ERROR);
  }
  return { id, added, maxDeletedId };
}

type StreamEnd = Pick<Stream, "maxDeletedId" | "lastExistingId"> & { readonly entries: { readonly count: number } };

export function checkLastId(stream: StreamEnd, { id, added }: SetIdOptions): void {
  if (compareBytes(id, stream.maxDeletedId) < 0) throw new ReplyError(BELOW_DELETED);
  if (stream.entries.count > 0) {
    if (compareBytes(id, stream.lastExistingId) < 0) throw new ReplyError(BELOW_TOP);
    if (added !== undefined && added < stream.entries.count) throw new ReplyError(BELOW_LENGTH);
  }
}

const setId: Handler = (context, slot, args): Reply => {
  const options = setIdOptions(args);
  const { id, added, maxDeletedId } = options;
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined) throw new ReplyError(NO_SUCH_KEY);
  checkLastId(stream, options);
  stream.lastId = id;
  stream.added = added ?? stream.added;
  if (!isZero(maxDeletedId)) stream.maxDeletedId = maxDeletedId;
  stream.save();
  return OK;
};

export const writingCommands: readonly CommandSpec[] = defineCommands("stream", [
  {
    name: "xadd",
    syntax:
      "XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> " +
      "field value [field value ...]",
    summary: "Appends an entry to a stream and returns its ID. MAXLEN and MINID also trim the stream, as in XTRIM.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    duration: mayVisitReferences,
    opcode: 450,
    level: 2,
    arity: -5,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["bulk", "nil"],
    events: emits("xadd"),
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck((args, rules) => addOptions(args, rules.hasStreamReferenceOptions)),
    run: add,
    inSteps: (context, slot, args) => (mayVisitReferences(args) ? addInSteps(context, slot, args) : undefined),
  },
  {
    name: "xtrim",
    syntax: "XTRIM key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]",
    summary:
      "Removes the oldest entries: those beyond a length (MAXLEN), or those below an ID (MINID). With ~, up to " +
      "99 extra entries may remain. Removed entries are freed in the background. DELREF and ACKED work as in " +
      "XDELEX.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    duration: mayVisitReferences,
    opcode: 451,
    level: 2,
    arity: -4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("xtrim"),
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck((args, rules) => trimOptions(args, false, rules.hasStreamReferenceOptions)),
    ...alwaysInSteps(trimNow),
  },
  {
    name: "xdel",
    syntax: "XDEL key id [id ...]",
    summary: "Deletes entries and returns how many existed.",
    since: "5.0.0",
    complexity: "O(M log N) for M IDs in a stream of N entries",
    duration: "short",
    opcode: 452,
    level: 2,
    arity: -3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("xdel"),
    ...alwaysInSteps(remove),
  },
  {
    name: "xsetid",
    syntax: "XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
    summary: "Sets the last generated ID of a stream.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    duration: "short",
    opcode: 453,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["simple"],
    events: emits("xsetid"),
    check: toCheck(setIdOptions),
    run: setId,
  },
]);
