/** The commands that replace values, add members and create documents. */

import { mapKeyOf, rulesAt, type Slot } from "../../../../base/index.ts";
import {
  canonicalJson,
  checkDocumentLength,
  FlatText,
  type JsonText,
  KeyBudget,
  mergePatch,
  parsePath,
} from "../../../../json/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { isWord, word } from "../../machinery/arguments/keywords.ts";
import { keysAt } from "../../machinery/arguments/validate.ts";
import { err, quoted, wrongArity } from "../../machinery/replies/errors.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, NIL, OK, type Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { chargeForMemory, withTemporaryMemory } from "../collections/budget.ts";
import { rowsOf } from "../collections/collection.ts";
import { Assignments, type Condition, withMember, withValue } from "./assignments.ts";
import { growingWrite } from "./declare.ts";
import { type Args, JsonKey, onKey, withJsonErrors } from "./document.ts";
import { checkDepthAt, outermost, replacement, saveEdits, selectForWrite } from "./edits.ts";
import { chargeOf, withDocuments } from "./stored-document.ts";

const NOT_AT_ROOT = err("new objects must be created at the root");
const NO_FPHA = err("FPHA is not supported, because numbers are always stored with 64 bits; leave the option out");
const KEYS_OF_TRIPLES = { first: 1, last: -1, step: 3 };

function parseCondition(args: Args): Condition {
  if (args.length === 3) return undefined;
  if (args.slice(3).some((option) => isWord(option, "fpha"))) throw new ReplyError(NO_FPHA);
  const option = word(arg(args, 3));
  return args.length === 4 && (option === "nx" || option === "xx") ? option : throwSyntaxError();
}

function throwNoParent(source: Uint8Array): never {
  throw new ReplyError(err(`Path '${quoted(source)}' does not exist and cannot be created; set its parent first`));
}

function existingText(key: JsonKey): JsonText {
  if (!key.exists) throw new ReplyError(NOT_AT_ROOT);
  return key.text;
}

function set(key: JsonKey, args: Args): Reply {
  const condition = parseCondition(args);
  const path = key.pathToSet(arg(args, 1));
  const value = canonicalJson(arg(args, 2), key.charge);
  if (key.exists ? condition === "nx" && path.isRoot : condition === "xx") return NIL;
  const text = path.isRoot
    ? new FlatText(value, key.charge)
    : withValue(existingText(key), path, value, key.charge, condition);
  if (text === undefined) return NIL;
  key.save(text);
  return OK;
}

/** A key of JSON.MSET. */
interface Target {
  /** The number of its triples that have not been applied. */
  pathsLeft: number;
  isRead: boolean;
  key: JsonKey | undefined;
  assignments: Assignments | undefined;
}

function assign(target: Target, key: JsonKey, source: Uint8Array, given: Uint8Array): void {
  const { charge } = key;
  const path = key.pathToSet(source);
  const value = canonicalJson(given, charge);
  const lengthBefore = target.assignments?.length ?? 0;
  if (path.isRoot || target.assignments === undefined) {
    const text = path.isRoot ? new FlatText(value, charge) : existingText(key);
    target.assignments = new Assignments(key.forPaths(text, target.pathsLeft), charge);
  }
  if (!path.isRoot && !target.assignments.set(path, value)) throwNoParent(source);
  target.pathsLeft -= 1;
  chargeForMemory(key.context, target.assignments.length - lengthBefore);
}

/** Each triple sees the results of those before it. Nothing is written until all have succeeded. */
function setMany(context: CommandContext, slot: Slot, args: Args): Reply {
  const keys = keysAt(KEYS_OF_TRIPLES, args);
  const rows = rowsOf(context, slot, keys);
  const [charge, rules, budget] = [chargeOf(context), rulesAt(context.level), new KeyBudget()];
  const byName = new Map<string, Target>();
  const targets = keys.map((key) => {
    const name = mapKeyOf(context.latin1(key));
    const target = byName.get(name) ?? { pathsLeft: 0, isRead: false, key: undefined, assignments: undefined };
    target.pathsLeft += 1;
    byName.set(name, target);
    return target;
  });
  const rowsToEdit = targets.map((target, at) => {
    const row = rows[at];
    if (row?.kind !== RowKind.json || parsePath(arg(args, 3 * at + 1), charge, rules).isRoot) return null;
    if (target.isRead && rules.hasChunkedJson) return null;
    target.isRead = true;
    return row;
  });
  const prepareAll = () => {
    for (const [at, target] of targets.entries()) {
      target.key ??= new JsonKey(context, slot, arg(args, 3 * at), rows[at]);
      target.key.budget = budget;
      assign(target, target.key, arg(args, 3 * at + 1), arg(args, 3 * at + 2));
    }
    return [...byName.values()].map((target) => {
      const key = target.key as JsonKey;
      return { key, text: key.prepare((target.assignments as Assignments).apply()) };
    });
  };
  const prepared = withDocuments(context, slot, keys, rowsToEdit, () => withTemporaryMemory(context, prepareAll));
  for (const { key, text } of prepared) key.put(text);
  return OK;
}

function merge(key: JsonKey, args: Args): Reply {
  const { charge } = key;
  const path = key.pathToSet(arg(args, 1));
  const patch = canonicalJson(arg(args, 2), charge);
  const matches = key.exists ? outermost(selectForWrite(path, key.text), charge) : [];
  if (matches.length === 0) {
    key.save(
      path.isRoot
        ? new FlatText(patch, charge)
        : (withMember(existingText(key), path, patch, charge) ?? throwNoParent(arg(args, 1))),
    );
    return OK;
  }
  checkDepthAt(matches, patch);
  let mergedBytes = 0;
  const edits = matches.map((match) => {
    const merged = mergePatch(key.text.view(match), patch, charge);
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
    complexity: "O(N) for a document of N bytes, and that again for each path with a wildcard, a filter or `..`",
    duration: "long",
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
    duration: "long",
    opcode: 654,
    arity: 4,
    replies: ["simple"],
    run: onKey(merge),
  },
]);
