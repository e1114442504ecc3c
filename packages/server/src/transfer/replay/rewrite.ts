import { arityFits, commandByName, parseInt64, shardCommandOf } from "../../core/execution/commands/index.ts";
import {
  decodeValue,
  encodeValue,
  InvalidRdb,
  openPayload,
  payloadTypeOf,
  type RdbTarget,
  toExpiryMs,
  withoutPause,
} from "../../core/rdb/index.ts";
import { type Command, disposeValue, Packer, sourceOf, textOf, type Value, type Word } from "../data/index.ts";
import { ValueCollector } from "../rdb/index.ts";
import type { Held, TtlHolder } from "./held-ttls.ts";

/*
 * A command reaches the target as it is, except that its expiry times become absolute, and are held if necessary (see
 * `held-ttls.ts`). A word is dropped only if a list in this file names it. Every other word stays, so that `mustBeValid`
 * or the target refuses an option that it does not know.
 */

type Words = readonly Uint8Array[];

/**
 * - `stream`: a replication stream. It has only commands that have had an effect (but see `isIgnoredRepetition`).
 * - `directory`: an append-only directory, which a server has assembled. Its base may be any command file.
 * - `file`: a single file, which anybody may have written.
 */
export type LogOrigin = "stream" | "directory" | "file";

interface Context {
  readonly hold: TtlHolder["hold"];
  readonly target: RdbTarget;
  readonly origin: LogOrigin;
}

/** Thrown for a command that the target cannot run. The message is the reason. */
export class Unsupported extends Error {}

export const keyword = (word: Uint8Array | undefined): string => textOf(word?.subarray(0, 64)).toLowerCase();

/** The unit of each form of a time, and whether it is relative. Redis 6 logs relative times for its replicas. */
const TIME_FORMS: ReadonlyMap<string, readonly [unitMs: number, isRelative: boolean]> = new Map([
  ["ex", [1000, true]],
  ["px", [1, true]],
  ["exat", [1000, false]],
  ["pxat", [1, false]],
]);

/** The lowest time that a command accepts. EXPIRE and its relatives accept any. */
const [POSITIVE, NOT_NEGATIVE, ANY_TIME] = [1n, 0n, -(2n ** 63n)];

function heldTime(form: string, time: Uint8Array | undefined, min: bigint, of: keyof Held, { hold }: Context): string {
  const [unitMs, isRelative] = TIME_FORMS.get(form) as readonly [number, boolean];
  const value = time && parseInt64(time);
  if (value === undefined) throw new Unsupported("an expiry time is not an integer");
  const ms = value * BigInt(unitMs) + BigInt(isRelative ? Date.now() : 0);
  if (value < min || BigInt.asIntN(64, ms) !== ms) throw new Unsupported("an expiry time is out of range");
  if (isRelative && value <= 0n)
    throw new Unsupported("a TTL of 0 or less is combined with an option; use DEL or HDEL");
  return String(hold(toExpiryMs(Number(ms)), of));
}

/** These conditions are followed by a value. */
const COMPARISONS: ReadonlySet<string> = new Set(["ifeq", "ifne", "ifdeq", "ifdne"]);
/** They are dropped from a stream, whose source has found them true, so that the target need not know them. */
const CONDITIONS: ReadonlySet<string> = new Set(["nx", "xx", "gt", "lt", "fnx", "fxx", "get", ...COMPARISONS]);

const isKept = (option: Uint8Array | undefined, { origin }: Context): boolean =>
  origin !== "stream" || !CONDITIONS.has(keyword(option));

/** Translates the options of a command such as SET. */
function timedOptions(options: Words, of: keyof Held, context: Context): Word[] {
  const result: Word[] = [];
  let form: string | undefined;
  for (let at = 0; at < options.length; ) {
    const name = keyword(options[at]);
    const end = at + (TIME_FORMS.has(name) || COMPARISONS.has(name) ? 2 : 1);
    if (TIME_FORMS.has(name)) {
      if (name !== (form ??= name)) throw new Unsupported("a command has two kinds of expiry time");
      result.push("pxat", heldTime(name, options[at + 1], of === "key" ? POSITIVE : NOT_NEGATIVE, of, context));
    } else if (isKept(options[at], context)) result.push(...options.slice(at, end));
    at = end;
  }
  return result;
}

type Rewrite = (words: Words, context: Context) => Command | Promise<Command>;
const part = (words: Words, at: number): Uint8Array => words[at] ?? new Uint8Array(0);

const withOptionsAt = (at: number, words: Words, context: Context): Command =>
  at >= words.length ? words : [...words.slice(0, at), ...timedOptions(words.slice(at), "key", context)];

/** Such a TTL is a deletion, which later commands must see although nothing expires during a replay. */
const endsAtOnce = (form: string, time: Uint8Array, min: bigint): boolean => {
  const value = parseInt64(time);
  return TIME_FORMS.get(form)?.[1] === true && value !== undefined && min <= value && value <= 0n;
};

const expire =
  (form: string): Rewrite =>
  (words, context) => {
    if (words.length === 3 && endsAtOnce(form, part(words, 2), ANY_TIME / 1000n)) return ["del", part(words, 1)];
    const time = heldTime(form, words[2], ANY_TIME, "key", context);
    return ["pexpireat", part(words, 1), time, ...words.slice(3).filter((option) => isKept(option, context))];
  };
/** These keep their conditions even in a stream, because those may have been true for only some fields. */
const expireFields =
  (form: string): Rewrite =>
  (words, context) => {
    const { options, fields } = aroundFields(words.slice(3), 1);
    const names = fields.slice(2);
    const isPlain = options.length === 0 && textOf(fields[1]) === String(names.length);
    if (isPlain && endsAtOnce(form, part(words, 2), NOT_NEGATIVE)) return ["hdel", part(words, 1), ...names];
    const time = heldTime(form, words[2], NOT_NEGATIVE, "field", context);
    return ["hpexpireat", part(words, 1), time, ...options, ...fields];
  };
const setExpiring =
  (form: string): Rewrite =>
  (words, context) => [
    "set",
    part(words, 1),
    part(words, 3),
    "pxat",
    heldTime(form, words[2], POSITIVE, "key", context),
  ];

/** Separates `FIELDS count ...` from the options, which Redis 8 also accepts and logs after the fields. */
function aroundFields(args: Words, wordsPerField: number): { readonly options: Words; readonly fields: Words } {
  const from = args.findIndex((word) => keyword(word) === "fields");
  const to = from + 2 + wordsPerField * Number(textOf(args[from + 1]));
  if (from < 0 || !Number.isInteger(to) || to <= from + 2) throw new Unsupported("the list of fields is invalid");
  return { options: [...args.slice(0, from), ...args.slice(to)], fields: args.slice(from, to) };
}

const withFieldOptions =
  (wordsPerField: number): Rewrite =>
  (words, context) => {
    const { options, fields } = aroundFields(words.slice(2), wordsPerField);
    return [...words.slice(0, 2), ...timedOptions(options, "field", context), ...fields];
  };

function setMany(words: Words, context: Context): Command {
  const count = parseInt64(part(words, 1)) ?? 0n;
  return count > 0n ? withOptionsAt(2 + 2 * Number(count), words, context) : words;
}

/** The options of XADD and XTRIM that have values, except the thresholds, with their numbers of words. */
const STREAM_OPTION_WORDS: ReadonlyMap<string, number> = new Map([
  ["limit", 2],
  ["idmpauto", 2],
  ["idmp", 3],
]);
/** sherd has no idempotent producers. KEEPREF is the default, which older targets do not know by name. */
const DROPPED_STREAM_OPTIONS: ReadonlySet<string> = new Set(["idmpauto", "idmp", "keepref"]);

/** Splits the words after the key of XADD or XTRIM into the options, and the rest, which begins with the id of XADD. */
function streamOptions(words: Words): { readonly options: readonly Words[]; readonly rest: Words } {
  const options: Words[] = [];
  let at = 2;
  for (let name = keyword(words[at]); at < words.length && !/^[\d*]/.test(name); name = keyword(words[at])) {
    const isTrim = name === "maxlen" || name === "minid";
    const count = STREAM_OPTION_WORDS.get(name) ?? (isTrim ? (/^[=~]$/.test(keyword(words[at + 1])) ? 3 : 2) : 1);
    options.push(words.slice(at, at + count));
    at += count;
  }
  return { options, rest: words.slice(at) };
}

/** A server makes an approximate trim exact with `=`, but leaves its LIMIT in the command, and ignores that in a log. */
function trimStream(words: Words): Command {
  const { options, rest } = streamOptions(words);
  const isMadeExact = options.some(([name, sign]) => /^(maxlen|minid)$/.test(keyword(name)) && keyword(sign) === "=");
  const kept = options.filter(([name, value]) =>
    keyword(name) === "limit"
      ? !(isMadeExact && /^\d+$/.test(keyword(value)))
      : !DROPPED_STREAM_OPTIONS.has(keyword(name)),
  );
  return words.slice(0, 2).concat(...kept, rest);
}

/**
 * Whether this XADD is a message that an idempotent producer has repeated. Redis then adds and trims nothing, but logs
 * the command as it was sent, with the id `*`. An XADD that has added an entry is logged with that entry's id.
 */
export function isIgnoredRepetition(words: Words): boolean {
  const { options, rest } = streamOptions(words);
  return keyword(rest[0]) === "*" && options.some(([name]) => keyword(name).startsWith("idmp"));
}

const packer = new Packer();

/** The payload is encoded again, because it may have field TTLs, or an encoding that the target does not know. */
async function restore(words: Words, context: Context): Promise<Command> {
  const { hold, target, origin } = context;
  const payload = openPayload(part(words, 3), true);
  if (payload === undefined) throw new Unsupported("RESTORE has a payload of an unknown version");
  let collector: ValueCollector | undefined;
  let value: Value;
  try {
    collector = new ValueCollector(payloadTypeOf(payload), packer, (ms) => hold(ms, "field"));
    withoutPause(decodeValue(payload, collector));
    if (collector.problem !== undefined) throw new Unsupported(collector.problem);
    value = await collector.finish();
  } catch (error) {
    collector?.dispose();
    throw error instanceof InvalidRdb ? new Unsupported(error.message) : error;
  }
  const encoded = encodeValue(sourceOf(value, Date.now()), target);
  disposeValue(value);
  const options = words.slice(4).filter((word) => keyword(word) !== "absttl");
  const form = options.length < words.length - 4 ? "pxat" : "px";
  const time = textOf(words[2]) === "0" ? "0" : heldTime(form, words[2], POSITIVE, "key", context);
  return ["restore", part(words, 1), time, encoded, "absttl", ...(origin === "stream" ? ["replace"] : []), ...options];
}

const REWRITES: ReadonlyMap<string, Rewrite> = new Map<string, Rewrite>([
  ["set", (words, context) => withOptionsAt(3, words, context)],
  ["getex", (words, context) => withOptionsAt(2, words, context)],
  ["setex", setExpiring("ex")],
  ["psetex", setExpiring("px")],
  ["msetex", setMany],
  ["expire", expire("ex")],
  ["pexpire", expire("px")],
  ["expireat", expire("exat")],
  ["pexpireat", expire("pxat")],
  ["hexpire", expireFields("ex")],
  ["hpexpire", expireFields("px")],
  ["hexpireat", expireFields("exat")],
  ["hpexpireat", expireFields("pxat")],
  ["hsetex", withFieldOptions(2)],
  ["hgetex", withFieldOptions(1)],
  ["xadd", trimStream],
  ["xtrim", trimStream],
  ["restore", restore],
  ["restore-asking", restore],
]);

/** Returns the command for the target. `name` is its first word in lower case. Throws Unsupported. */
export function rewrite(name: string, words: Words, context: Context): Command | Promise<Command> {
  const named = commandByName(part(words, 0));
  const spec = named && shardCommandOf(named, words.slice(1, 2));
  if (spec === undefined || spec.opcode === 0) throw new Unsupported(`sherd has no command ${name.toUpperCase()}`);
  if (!arityFits(spec, words.length - 1))
    throw new Unsupported(`${name.toUpperCase()} has a wrong number of arguments`);
  return REWRITES.get(name)?.(words, context) ?? words;
}
