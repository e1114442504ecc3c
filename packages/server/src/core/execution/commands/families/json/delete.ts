/** The commands that delete or empty values. */

import { latin1Bytes } from "../../../../base/index.ts";
import { type Edit, type JsonText, type Match, numberAt } from "../../../../json/index.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { defineCommands, type ShardCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, ONE, type Reply, ZERO } from "../../types.ts";
import { checkForm, write } from "./declare.ts";
import { type Args, type JsonKey, onKey } from "./document.ts";
import {
  EMPTY_LENGTH,
  edited,
  outermost,
  removal,
  removalWithComma,
  replacement,
  saveEdits,
  selectForWrite,
} from "./edits.ts";

const ZERO_TEXT = latin1Bytes("0");

/** Neighbors are removed together, so that no comma is removed twice. The matches must be sorted and disjoint. */
function removalsOf(text: JsonText, matches: readonly Match[]): Edit[] {
  const runs: { start: number; end: number }[] = [];
  for (const { memberStart, end } of matches) {
    const last = runs.at(-1);
    if (last?.end === memberStart - 1) last.end = end;
    else runs.push({ start: memberStart, end });
  }
  return runs.map(({ start, end }) => removalWithComma(text, start, end));
}

function deleteMatches(key: JsonKey, args: Args): Reply {
  const path = key.path(args[1]);
  if (!key.exists) return ZERO;
  const matches = path.isRoot ? [] : outermost(selectForWrite(path, key.text), key.charge);
  if (path.isRoot || matches[0]?.start === 0) {
    key.delete();
    return ONE;
  }
  if (matches.length === 0) return ZERO;
  const text = edited(key.text, removalsOf(key.text, matches), key.charge);
  if (text.length === EMPTY_LENGTH) key.delete();
  else key.save(text);
  return integer(matches.length);
}

function clear(key: JsonKey, args: Args): Reply {
  const edits: Edit[] = [];
  for (const match of outermost(selectForWrite(key.path(args[1]), key.text), key.charge)) {
    const { start, end } = match;
    const type = key.text.typeOf(match);
    if ((type === "array" || type === "object") && end - start > EMPTY_LENGTH) edits.push(removal(start + 1, end - 1));
    if ((type === "integer" || type === "number") && Number(numberAt(key.text.view(match), 0)) !== 0)
      edits.push(replacement(match, ZERO_TEXT));
  }
  saveEdits(key, edits);
  return integer(edits.length);
}

const deletion = (name: string, opcode: number): ShardCommand => ({
  ...write("json.del"),
  name,
  syntax: `${name.toUpperCase()} key [path]`,
  summary:
    "Deletes the matching values and returns their number. It deletes the key if that leaves the document empty.",
  opcode,
  arity: -2,
  replies: ["integer"],
  check: checkForm(name, 2),
  run: onKey(deleteMatches),
});

export const jsonDeleteCommands: readonly CommandSpec[] = defineCommands("json", [
  deletion("json.del", 655),
  deletion("json.forget", 656),
  {
    ...write("json.clear"),
    name: "json.clear",
    syntax: "JSON.CLEAR key [path]",
    summary: "Empties the matching arrays and objects, sets the matching numbers to 0, and returns how many changed.",
    opcode: 657,
    arity: -2,
    replies: ["integer"],
    check: checkForm("json.clear", 2),
    run: onKey(clear),
  },
]);
