import { EMPTY_BYTES, LCS_CELL_WORK_BYTES, type Slot, utf8Bytes } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { bulk, integer } from "../../machinery/replies/replies.ts";
import { readString, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, type Reply, TWO_KEYS } from "../../types.ts";
import { CommonSubsequence, type Match } from "./common-subsequence.ts";
import { isStringOrMissing } from "./string-row.ts";

const LEN_OR_IDX = err("If you want both the length and indexes, please just use IDX.");
const NO_STRINGS = err("The specified keys must contain string values");
const CELL_BYTES = 4;
/** The limit follows Redis, which allocates a table cell for every pair of bytes. It is part of the log format. */
export const TABLE_BYTES_MAX: number = 8 * 1024 * 1024;
const TABLE_TOO_LARGE = err(
  `Insufficient memory, transient memory for LCS exceeds ${TABLE_BYTES_MAX} bytes; ` +
    `the product of both lengths may be ${TABLE_BYTES_MAX / CELL_BYTES}`,
);

const cellsOf = (left: number, right: number): number => (left + 1) * (right + 1);
const isTooLarge = (cells: number): boolean => cells * CELL_BYTES > TABLE_BYTES_MAX;

interface Options {
  len: boolean;
  idx: boolean;
  withMatchLen: boolean;
  minMatchLen: number;
}

function optionsOf(args: readonly Uint8Array[]): Options | Reply {
  const given: Options = { len: false, idx: false, withMatchLen: false, minMatchLen: 0 };
  for (let at = 2; at < args.length; at += 1) {
    const name = word(args[at] as Uint8Array);
    if (name === "len") given.len = true;
    else if (name === "idx") given.idx = true;
    else if (name === "withmatchlen") given.withMatchLen = true;
    else if (name === "minmatchlen" && at + 1 < args.length) {
      at += 1;
      const least = parseInt64(args[at] as Uint8Array);
      if (least === undefined) return NOT_AN_INTEGER;
      given.minMatchLen = Number(least);
    } else return SYNTAX_ERROR;
  }
  return given.len && given.idx ? LEN_OR_IDX : given;
}

function subsequence(left: Uint8Array, matches: readonly Match[], length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let end = length;
  for (const match of matches) {
    end -= match.length;
    bytes.set(left.subarray(match.left, match.left + match.length), end);
  }
  return bytes;
}

const array = (...items: Reply[]): Reply => ({ type: "array", items });
const span = (from: number, length: number): Reply => array(integer(from), integer(from + length - 1));

function positions(matches: readonly Match[], length: number, options: Options): Reply {
  const shown = matches
    .filter((match) => match.length >= options.minMatchLen)
    .map((match) => {
      const spans = [span(match.left, match.length), span(match.right, match.length)];
      return array(...spans, ...(options.withMatchLen ? [integer(match.length)] : []));
    });
  return {
    type: "map",
    entries: [
      [bulk(utf8Bytes("matches")), array(...shown)],
      [bulk(utf8Bytes("len")), integer(length)],
    ],
  };
}

function run(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const leftRow = context.get(slot, args[0] as Uint8Array);
  const rightRow = context.get(slot, args[1] as Uint8Array);
  if (leftRow === undefined || rightRow === undefined) abortCommand();
  if (!isStringOrMissing(leftRow) || !isStringOrMissing(rightRow)) return NO_STRINGS;
  const options = optionsOf(args);
  if ("type" in options) return options;
  const cells = cellsOf(stringLength(leftRow), stringLength(rightRow));
  if (isTooLarge(cells)) return TABLE_TOO_LARGE;
  const left = leftRow === null ? EMPTY_BYTES : readString(context, slot, args[0] as Uint8Array, leftRow);
  const right = rightRow === null ? EMPTY_BYTES : readString(context, slot, args[1] as Uint8Array, rightRow);
  if (left === undefined || right === undefined) abortCommand();
  if (!context.charge(cells * LCS_CELL_WORK_BYTES)) abortCommand();
  const common = new CommonSubsequence(left, right, !options.len);
  const { length } = common;
  if (options.len) return integer(length);
  const matches = common.matches();
  return options.idx ? positions(matches, length, options) : bulk(subsequence(left, matches, length));
}

export const lcsCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "lcs",
    syntax: "LCS key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]",
    summary: "Returns the longest common subsequence of two strings, its length (LEN) or its positions (IDX).",
    since: "7.0.0",
    complexity: "O(N*M) for strings of N and M bytes",
    duration: "long",
    opcode: 19,
    level: 1,
    arity: -3,
    flags: ["readonly"],
    keys: TWO_KEYS,
    keyUses: ["RO access"],
    replies: ["bulk", "integer", "map"],
    cost: {
      workAtMost: ([left = 0, right = 0]) =>
        Math.min(cellsOf(left, right), TABLE_BYTES_MAX / CELL_BYTES) * LCS_CELL_WORK_BYTES,
    },
    check(args) {
      const options = optionsOf(args);
      return "type" in options ? options : undefined;
    },
    run,
  },
]);
