import { compareBytes } from "../../base/index.ts";
import { defineCommands } from "../define.ts";
import { err, SYNTAX_ERROR, wrongArity } from "../errors.ts";
import { integer } from "../replies.ts";
import { CHANGES } from "../tips.ts";
import { type CommandSpec, type Handler, NIL, OK, ONE_KEY, type Reply, ZERO } from "../types.ts";
import { arg } from "../values/arguments.ts";
import { parseFrom, parseInteger } from "../values/members.ts";
import { Refusal } from "../values/value.ts";
import { word } from "../words.ts";
import { encodeFields } from "./entry.ts";
import { type EntryId, firstAlike, ID_ZERO, idAt, idReply, isZero, type NewId, nextId, parseId } from "./id.ts";
import { eachOf, reading, Stream } from "./stream.ts";
import { staysWhole, type TrimOptions, trim, trimOptions } from "./trimming.ts";

type Args = readonly Uint8Array[];

const NOT_ABOVE_ZERO = err("The ID specified in XADD must be greater than 0-0");
const NOT_ABOVE_LAST = err("The ID specified in XADD is equal or smaller than the target stream top item");
const EXHAUSTED = err("The stream has exhausted the last possible ID, unable to add more items");

interface Addition extends TrimOptions {
  readonly fields: Args;
}

function addition(args: Args): Addition {
  const { trimming, onlyOld, id, end } = trimOptions(args, true);
  const fields = args.slice(end + 1);
  if (fields.length < 2 || fields.length % 2 === 1) throw new Refusal(wrongArity("xadd"));
  if (id?.isFirst === false && isZero(id.id)) throw new Refusal(NOT_ABOVE_ZERO);
  return { trimming, onlyOld, id, end, fields };
}

/** Returns the ID for a new entry, which must be greater than all earlier IDs. */
function idFor({ lastId }: Pick<Stream, "lastId">, given: NewId, nowMs: number): EntryId {
  if (given === undefined) {
    const now = idAt(nowMs);
    if (compareBytes(now, lastId) > 0) return now;
  }
  const next = nextId(lastId);
  if (next === undefined) throw new Refusal(EXHAUSTED);
  if (given === undefined) return next;
  const { id, isFirst } = given;
  if (compareBytes(id, lastId) > 0) return id;
  // With `ms-*` and the milliseconds of the last entry, use the next sequence number if one is left.
  if (isFirst && compareBytes(firstAlike(next), id) === 0) return next;
  throw new Refusal(NOT_ABOVE_LAST);
}

const add: Handler = (context, slot, args) => {
  const { trimming, onlyOld, id: given, fields } = addition(args);
  if (reading.begin(context, slot, arg(args, 0)) && staysWhole(reading.tree, reading.tree.count + 1, trimming)) {
    const id = idFor(reading, given, context.nowMs);
    if (reading.append(id, encodeFields(fields))) return idReply(id);
  }
  const stream = Stream.of(context, slot, arg(args, 0));
  if (onlyOld && stream.value.row === null) return NIL;
  const id = idFor(stream, given, context.nowMs);
  stream.append(id, encodeFields(fields));
  if (trimming !== undefined) trim(stream, trimming);
  stream.save();
  return idReply(id);
};

const trimNow: Handler = (context, slot, args) => {
  const { trimming } = trimOptions(args, false);
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined || trimming === undefined) return ZERO;
  const gone = trim(stream, trimming);
  if (gone > 0) stream.save();
  return integer(gone);
};

const remove: Handler = (context, slot, args) => {
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined) return ZERO;
  let removed = 0;
  const step = (id: EntryId): void => {
    if (!stream.seek(id)) return;
    stream.entries.remove();
    if (compareBytes(id, stream.deletedId) > 0) stream.deletedId = id;
    removed += 1;
  };
  const ids = args.slice(1).map((text) => parseId(text));
  eachOf(ids, step, (id) => stream.seek(id));
  if (removed > 0) stream.save();
  return integer(removed);
};

const NO_SUCH_KEY = err("no such key");
const ADDED_NEGATIVE = err("entries_added must be positive");
const BELOW_GIVEN = err("The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
const BELOW_DELETED = err("The ID specified in XSETID is smaller than current max_deleted_entry_id");
const BELOW_TOP = err("The ID specified in XSETID is smaller than the target stream top item");
const BELOW_LENGTH = err("The entries_added specified in XSETID is smaller than the target stream length");

interface Setting {
  readonly id: EntryId;
  readonly added: number | undefined;
  readonly deletedId: EntryId;
}

function setting(args: Args): Setting {
  const id = parseId(arg(args, 1));
  let added: number | undefined;
  let deletedId = ID_ZERO;
  for (let at = 2; at < args.length; at += 2) {
    const option = word(arg(args, at));
    const given = args[at + 1];
    if (option === "entriesadded" && given !== undefined) {
      parseInteger(given);
      added = parseFrom(given, 0, ADDED_NEGATIVE);
    } else if (option === "maxdeletedid" && given !== undefined) {
      deletedId = parseId(given);
      if (compareBytes(id, deletedId) < 0) throw new Refusal(BELOW_GIVEN);
    } else throw new Refusal(SYNTAX_ERROR);
  }
  return { id, added, deletedId };
}

const setId: Handler = (context, slot, args): Reply => {
  const { id, added, deletedId } = setting(args);
  const stream = Stream.find(context, slot, arg(args, 0));
  if (stream === undefined) throw new Refusal(NO_SUCH_KEY);
  if (compareBytes(id, stream.deletedId) < 0) throw new Refusal(BELOW_DELETED);
  if (stream.entries.count > 0) {
    if (compareBytes(id, stream.topId) < 0) throw new Refusal(BELOW_TOP);
    if (added !== undefined && added < stream.entries.count) throw new Refusal(BELOW_LENGTH);
  }
  stream.lastId = id;
  stream.added = added ?? stream.added;
  if (!isZero(deletedId)) stream.deletedId = deletedId;
  stream.save();
  return OK;
};

export const writingCommands: readonly CommandSpec[] = defineCommands("stream", [
  {
    name: "xadd",
    syntax:
      "XADD key [NOMKSTREAM] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [field value ...]",
    summary:
      "Appends an entry to a stream and returns its ID. With ~, trimming waits until 100 entries can be removed.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    opcode: 450,
    level: 2,
    arity: -5,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["bulk", "nil"],
    tips: [CHANGES],
    isReplyOwn: true,
    parse: addition,
    run: add,
  },
  {
    name: "xtrim",
    syntax: "XTRIM key <MAXLEN | MINID> [= | ~] threshold [LIMIT count]",
    summary: "Removes the oldest entries, down to a length or up to an ID. They are freed in the background.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    opcode: 451,
    level: 2,
    arity: -4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    tips: [CHANGES],
    parse: (args) => trimOptions(args, false),
    run: trimNow,
  },
  {
    name: "xdel",
    syntax: "XDEL key id [id ...]",
    summary: "Deletes entries and returns how many existed.",
    since: "5.0.0",
    complexity: "O(M log N) for M IDs in a stream of N entries",
    opcode: 452,
    level: 2,
    arity: -3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    run: remove,
  },
  {
    name: "xsetid",
    syntax: "XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
    summary: "Sets the last generated ID of a stream.",
    since: "5.0.0",
    complexity: "O(log N) for a stream of N entries",
    opcode: 453,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["simple"],
    parse: setting,
    run: setId,
  },
]);
