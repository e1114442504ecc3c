/** The commands that replace values, add members and create documents. */

import { concatBytes, latin1Bytes, mapKeyOf, rulesAt, type Slot } from "../../../base/index.ts";
import {
  type Charge,
  canonicalJson,
  checkDocumentLength,
  depthOf,
  type JsonPath,
  mergePatch,
  parsePath,
  select,
  typeAt,
} from "../../../json/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { ReplyError, toCheck } from "../abort.ts";
import { prefetchBlobs } from "../blob.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { chargeForMemory, withTemporaryMemory } from "../collections/budget.ts";
import { rowsOf } from "../collections/collection.ts";
import { defineCommands } from "../define.ts";
import { err, quoted, wrongArity } from "../errors.ts";
import { isWord, word } from "../keywords.ts";
import { type CommandContext, type CommandSpec, NIL, OK, type Reply } from "../types.ts";
import { keysAt } from "../validate.ts";
import { growingWrite } from "./declare.ts";
import { type Args, chargeOf, JsonKey, onKey, withJsonErrors } from "./document.ts";
import {
  checkDepth,
  checkDepthAt,
  EMPTY_LENGTH,
  edited,
  insertion,
  outermost,
  replacement,
  saveEdits,
  selectForWrite,
} from "./edits.ts";

const NOT_AT_ROOT = err("new objects must be created at the root");
const NOT_STATIC = err("wrong static path");
export const OUT_OF_BOUNDS: Reply = err("index out of bounds");
const NO_FPHA = err("FPHA is not supported, because numbers are always stored with 64 bits; leave the option out");
const KEYS_OF_TRIPLES = { first: 1, last: -1, step: 3 };

type Condition = "nx" | "xx" | undefined;

function parseCondition(args: Args): Condition {
  if (args.length === 3) return undefined;
  if (args.slice(3).some((option) => isWord(option, "fpha"))) throw new ReplyError(NO_FPHA);
  const option = word(arg(args, 3));
  return args.length === 4 && (option === "nx" || option === "xx") ? option : throwSyntaxError();
}

function throwNoParent(source: Uint8Array): never {
  throw new ReplyError(err(`Path '${quoted(source)}' does not exist and cannot be created; set its parent first`));
}

/** Adds the member that a path without matches names. Returns undefined if there is no object to add it to. */
function withMember(text: Uint8Array, path: JsonPath, value: Uint8Array, charge: Charge): Uint8Array | undefined {
  if (!path.isStatic) throw new ReplyError(NOT_STATIC);
  const parent = path.parent && select(path.parent, text, charge)[0];
  if (parent === undefined || typeAt(text, parent.start) !== (path.lastKey === undefined ? "array" : "object"))
    return undefined;
  if (path.lastKey === undefined) throw new ReplyError(OUT_OF_BOUNDS);
  checkDepth(parent.depth + 1 + depthOf(value, 0));
  const comma = latin1Bytes(parent.end - parent.start === EMPTY_LENGTH ? "" : ",");
  const name = concatBytes([comma, path.lastKey, latin1Bytes(":")]);
  return edited(text, [insertion(parent.end - 1, name), insertion(parent.end - 1, value)], charge);
}

/** Returns the document with the value at the path, or undefined if it cannot be set. */
function withValue(
  text: Uint8Array,
  path: JsonPath,
  value: Uint8Array,
  charge: Charge,
  condition?: Condition,
): Uint8Array | undefined {
  const matches = outermost(selectForWrite(path, text, charge), charge);
  if (matches.length === 0) return condition === "xx" ? undefined : withMember(text, path, value, charge);
  if (condition === "nx") return undefined;
  checkDepthAt(matches, value);
  return edited(
    text,
    matches.map((match) => replacement(match, value)),
    charge,
  );
}

function existingText(key: JsonKey): Uint8Array {
  if (!key.exists) throw new ReplyError(NOT_AT_ROOT);
  return key.text;
}

function set(key: JsonKey, args: Args): Reply {
  const condition = parseCondition(args);
  const path = key.pathToSet(arg(args, 1));
  const value = canonicalJson(arg(args, 2), key.charge);
  if (key.exists ? condition === "nx" && path.isRoot : condition === "xx") return NIL;
  const text = path.isRoot ? value : withValue(existingText(key), path, value, key.charge, condition);
  if (text === undefined) return NIL;
  key.save(text);
  return OK;
}

/** Each triple sees the results of those before it. Nothing is written until all have succeeded. */
function setMany(context: CommandContext, slot: Slot, args: Args): Reply {
  const results = new Map<string, { readonly key: JsonKey; readonly text: Uint8Array }>();
  const keys = keysAt(KEYS_OF_TRIPLES, args);
  const rows = rowsOf(context, slot, keys);
  const charge = chargeOf(context);
  const rowsToEdit = rows.map((row, at) =>
    row?.kind === RowKind.json && !parsePath(arg(args, 3 * at + 1), charge, rulesAt(context.level)).isRoot ? row : null,
  );
  prefetchBlobs(context, slot, keys, rowsToEdit);
  withTemporaryMemory(context, () => {
    for (const [at, row] of rows.entries()) {
      const [name, source] = [arg(args, 3 * at), arg(args, 3 * at + 1)];
      const id = mapKeyOf(context.latin1(name));
      const key = results.get(id)?.key ?? new JsonKey(context, slot, name, row);
      const path = key.pathToSet(source);
      const value = canonicalJson(arg(args, 3 * at + 2), key.charge);
      const earlier = results.get(id)?.text;
      const text = path.isRoot
        ? value
        : (withValue(earlier ?? existingText(key), path, value, key.charge) ?? throwNoParent(source));
      chargeForMemory(context, text.length - (earlier?.length ?? 0));
      results.set(id, { key, text });
    }
  });
  for (const { key, text } of results.values()) key.save(text);
  return OK;
}

function merge(key: JsonKey, args: Args): Reply {
  const { charge } = key;
  const path = key.pathToSet(arg(args, 1));
  const patch = canonicalJson(arg(args, 2), charge);
  const matches = key.exists ? outermost(selectForWrite(path, key.text, charge), charge) : [];
  if (matches.length === 0) {
    key.save(path.isRoot ? patch : (withMember(existingText(key), path, patch, charge) ?? throwNoParent(arg(args, 1))));
    return OK;
  }
  checkDepthAt(matches, patch);
  let mergedBytes = 0;
  const edits = matches.map((match) => {
    const merged = mergePatch(key.text.subarray(match.start, match.end), patch, charge);
    mergedBytes += merged.length;
    checkDocumentLength(mergedBytes);
    return replacement(match, merged);
  });
  saveEdits(key, edits);
  return OK;
}

export const jsonSetCommands: readonly CommandSpec[] = defineCommands("json", [
  {
    ...growingWrite("json.set"),
    name: "json.set",
    syntax: "JSON.SET key path value [NX | XX]",
    summary: "Replaces the matching values, adds a member to an object, or creates a document at the root path.",
    opcode: 652,
    arity: -4,
    replies: ["simple", "nil"],
    check: toCheck(parseCondition),
    run: onKey(set),
  },
  {
    ...growingWrite("json.mset"),
    name: "json.mset",
    syntax: "JSON.MSET key path value [key path value ...]",
    summary: "Sets several values in order. If one cannot be set, none is.",
    complexity: "O(N) for each value, in a document of N bytes",
    opcode: 653,
    arity: -4,
    keys: KEYS_OF_TRIPLES,
    replies: ["simple"],
    check: (args) => (args.length % 3 === 0 ? undefined : wrongArity("json.mset")),
    run: withJsonErrors(setMany),
  },
  {
    ...growingWrite("json.merge"),
    name: "json.merge",
    syntax: "JSON.MERGE key path value",
    summary: "Applies a merge patch (RFC 7396) to the matching values. Without a match, it sets the value.",
    opcode: 654,
    arity: 4,
    replies: ["simple"],
    run: onKey(merge),
  },
]);
