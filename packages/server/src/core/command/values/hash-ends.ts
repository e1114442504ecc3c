import type { Slot } from "../../base/index.ts";
import { missPage } from "../../tree/index.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../errors.ts";
import { EX, EXAT, type ExpireForm, expireMoment, invalidExpireTime, PX, PXAT } from "../expire-time.ts";
import { type Conditions, conditionsOf, holds } from "../expiry.ts";
import { parseInt64 } from "../integer-text.ts";
import { array, bulk, integer } from "../replies.ts";
import { CHANGES } from "../tips.ts";
import { type CommandContext, type CommandSpec, NIL, ONE, type Reply, ZERO } from "../types.ts";
import { word } from "../words.ts";
import { Hash } from "./hash-value.ts";
import { HASH } from "./types.ts";
import { type Answer, eachMember, Items, onValues, Refusal } from "./value.ts";
import { arg, command, refuseSyntax, type ValueCommand, valueCommands } from "./value-command.ts";

type Args = readonly Uint8Array[];

const WRONG_COUNT = err("numfields should be greater than 0 and match the provided number of fields");
/** Of each field. */
const NO_FIELD = integer(-2);
const NO_END = integer(-1);
const REMOVED = integer(2);

/** Where the word FIELDS stands, behind the options. */
function fieldsAt(args: Args, first: number): number {
  const at = args.findIndex((one, place) => place >= first && word(one) === "fields");
  if (at < 0 || at + 1 >= args.length) throw new Refusal(WRONG_COUNT);
  return at;
}

/** `FIELDS count field ...`; `size`: of how many arguments each is. */
function fieldsBehind(args: Args, at: number, size = 1, refusal: Reply = WRONG_COUNT): Args {
  const count = parseInt64(arg(args, at + 1));
  if (count === undefined) throw new Refusal(NOT_AN_INTEGER);
  const fields = args.slice(at + 2);
  if (count <= 0n || count * BigInt(size) !== BigInt(fields.length)) throw new Refusal(refusal);
  return fields;
}

/** Of a command without options. */
function onlyFields(args: Args, refusal?: Reply): Args {
  if (word(arg(args, 1)) !== "fields") refuseSyntax();
  return fieldsBehind(args, 1, 1, refusal);
}

const timedFields = (args: Args): Args => onlyFields(args, SYNTAX_ERROR);

/** The moment that a time means; a field whose moment has come is removed. */
function momentOf(name: string, form: ExpireForm, time: Uint8Array, nowMs: number): number {
  const value = parseInt64(time);
  if (value === undefined) throw new Refusal(NOT_AN_INTEGER);
  const moment = value < 0n ? undefined : expireMoment(value, form, nowMs);
  if (moment === undefined) throw new Refusal(invalidExpireTime(name));
  return moment;
}

type FieldStep = (hash: Hash, field: Uint8Array) => Reply;

/** Answers with an item for each field; `step` is at the field if there is one. */
const eachField = (
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  fields: Args,
  none: Reply,
  step: FieldStep,
): Reply => eachFieldOf(Hash.find(context, slot, key), fields, none, step);

function eachFieldOf(hash: Hash | undefined, fields: Args, none: Reply, step: FieldStep): Reply {
  if (hash === undefined) return array(fields.map(() => none));
  const found = new Items();
  eachMember(hash, fields, (field) => found.add(hash.has(field) ? step(hash, field) : none));
  if (hash.isChanged) hash.save();
  return array(found.items);
}

/** Gives the field at the place an end; false: that has come already, and it is removed. */
function giveEnd(hash: Hash, field: Uint8Array, momentMs: number): boolean {
  if (momentMs > hash.context.nowMs) hash.setEnd(field, momentMs);
  else hash.remove(field);
  return momentMs > hash.context.nowMs;
}

function expireOptions(args: Args): { readonly conditions: Conditions; readonly fields: Args } {
  const at = fieldsAt(args, 2);
  const conditions = conditionsOf(args.slice(0, at));
  if ("type" in conditions) throw new Refusal(conditions);
  return { conditions, fields: fieldsBehind(args, at) };
}

function expireCommand(name: string, opcode: number, form: ExpireForm, summary: string): ValueCommand {
  return command(
    name,
    opcode,
    -6,
    "write denyoom fast",
    "7.4.0",
    "array",
    OF_FIELDS,
    "RW update",
    `${summary} NX XX GT LT; FIELDS and how many follow. Answers for each 1, 0 (not changed), 2 (removed) or -2.`,
    (context, slot, args) => {
      const { conditions, fields } = expireOptions(args);
      const momentMs = momentOf(name, form, arg(args, 1), context.nowMs);
      return eachField(context, slot, arg(args, 0), fields, NO_FIELD, (hash, field) => {
        if (!holds(conditions, hash.endsAtMs, momentMs)) return ZERO;
        return giveEnd(hash, field, momentMs) ? ONE : REMOVED;
      });
    },
    {
      parse(args) {
        expireOptions(args);
        momentOf(name, form, arg(args, 1), 0);
      },
    },
  );
}

function timeCommand(name: string, opcode: number, form: ExpireForm, summary: string): ValueCommand {
  return command(
    name,
    opcode,
    -5,
    "readonly fast",
    "7.4.0",
    "array",
    OF_FIELDS,
    "RO access",
    `${summary} -1: never, -2: there is no such field. FIELDS and how many follow.`,
    (context, slot, args) =>
      eachField(context, slot, arg(args, 0), timedFields(args), NO_FIELD, ({ endsAtMs }) => {
        if (endsAtMs === 0) return NO_END;
        return integer(Math.round((form.relative ? endsAtMs - context.nowMs : endsAtMs) / form.unitMs));
      }),
    { parse: timedFields, ...(form.relative && { tips: [CHANGES] }) },
  );
}

const FORMS: Readonly<Record<string, ExpireForm>> = { ex: EX, px: PX, exat: EXAT, pxat: PXAT };

/** Options of HGETEX and HSETEX; of two that exclude each other the second is a syntax error. */
interface FieldOptions {
  /** Of those without an argument. */
  readonly flags: ReadonlySet<string>;
  readonly form: ExpireForm | undefined;
  readonly time: Uint8Array | undefined;
  readonly fields: Args;
}

const EXCLUDING: readonly (readonly string[])[] = [
  ["nx", "xx"],
  ["fnx", "fxx"],
  ["keepttl", "persist", ...Object.keys(FORMS)],
];

function fieldOptions(args: Args, words: readonly string[], size: 1 | 2): FieldOptions {
  const end = fieldsAt(args, 1);
  const flags = new Set<string>();
  let time: Uint8Array | undefined;
  for (let at = 1; at < end; at += 1) {
    const option = word(arg(args, at));
    const excluded = EXCLUDING.find((group) => group.includes(option));
    if (excluded?.some((other) => other !== option && flags.has(other)) !== false) refuseSyntax();
    flags.add(option);
    if (words.includes(option)) continue;
    at += 1;
    if (!Object.hasOwn(FORMS, option) || at === end) refuseSyntax();
    time = args[at];
  }
  const form = Object.keys(FORMS).find((name) => flags.has(name));
  return { flags, form: form === undefined ? undefined : FORMS[form], time, fields: fieldsBehind(args, end, size) };
}

/** Undefined: no time is given. What is wrong with it is told behind what is wrong with the key. */
const givenMoment = (name: string, { form, time }: FieldOptions, nowMs: number): number | undefined =>
  form === undefined ? undefined : momentOf(name, form, time as Uint8Array, nowMs);

const getOptions = (args: Args): FieldOptions => fieldOptions(args, ["persist"], 1);
const setOptions = (args: Args): FieldOptions => fieldOptions(args, ["nx", "xx", "fnx", "fxx", "keepttl"], 2);

function getAndSetEnds(context: CommandContext, slot: Slot, args: Args): Reply {
  const options = getOptions(args);
  const found = Hash.find(context, slot, arg(args, 0));
  const momentMs = givenMoment("hgetex", options, context.nowMs);
  return eachFieldOf(found, options.fields, NIL, (hash, field) => {
    const value = bulk(hash.shown);
    if (momentMs !== undefined) giveEnd(hash, field, momentMs);
    else if (options.flags.has("persist")) hash.setEnd(field, 0);
    return value;
  });
}

function setWithEnds(context: CommandContext, slot: Slot, args: Args): Reply {
  const options = setOptions(args);
  const { flags } = options;
  const hash = Hash.of(context, slot, arg(args, 0));
  if (hash.row === null ? flags.has("xx") : flags.has("nx")) return ZERO;
  const momentMs = givenMoment("hsetex", options, context.nowMs) ?? 0;
  const fields = options.fields.filter((_, at) => at % 2 === 0);
  if (flags.has("fnx") || flags.has("fxx")) {
    let holding = 0;
    eachMember(hash, fields, (field) => {
      if (hash.has(field) === flags.has("fxx")) holding += 1;
    });
    if (holding < fields.length) return ZERO;
  }
  eachMember(hash, fields, (field, at) => {
    if (options.form !== undefined && momentMs <= context.nowMs) {
      if (hash.has(field)) hash.remove(field);
      return;
    }
    const endsAtMs = flags.has("keepttl") && hash.has(field) ? hash.endsAtMs : momentMs;
    hash.set(field, arg(options.fields, at * 2 + 1), endsAtMs);
  });
  if (hash.isChanged) hash.save();
  return ONE;
}

/** Throws when the key's row is not in memory. */
function hashWithEnded(context: CommandContext, slot: Slot, key: Uint8Array): Hash | undefined {
  const row = context.get(slot, key);
  if (row === undefined) missPage();
  const hash = row?.kind === HASH.kind ? new Hash(context, slot, key, row) : undefined;
  return hash?.mayHaveEnded === true ? hash : undefined;
}

/** Removes fields that have ended, up to so many, the earliest first. Answers 1 if there are more. The key goes with the last one. */
export const removeEndedFields = (context: CommandContext, slot: Slot, key: Uint8Array, fieldsMax: number): Answer =>
  onValues(() => {
    const hash = hashWithEnded(context, slot, key);
    if (hash === undefined) return ZERO;
    // Its pages are cleared later, unread.
    if (hash.isOver) {
      context.delete(slot, key);
      return ZERO;
    }
    hash.removeEnded(hash.ended(fieldsMax));
    hash.save();
    return hash.mayHaveEnded ? ONE : ZERO;
  })(context, slot, []);

/** Looks for the rows that this takes, and changes nothing. */
export const lookForEndedFields = (context: CommandContext, slot: Slot, key: Uint8Array, fieldsMax: number): Answer =>
  onValues(() => {
    const hash = hashWithEnded(context, slot, key);
    if (hash !== undefined && !hash.isOver) eachMember(hash, hash.ended(fieldsMax), (field) => hash.seek(field));
    return ZERO;
  })(context, slot, []);

const OF_FIELDS = "O(N log M) with N fields that are named and M in the hash";

const commands: readonly ValueCommand[] = [
  expireCommand("hexpire", 316, EX, "Lets fields of a hash end in so many seconds."),
  expireCommand("hpexpire", 317, PX, "Lets fields of a hash end in so many milliseconds."),
  expireCommand("hexpireat", 318, EXAT, "Lets fields of a hash end at a Unix time in seconds."),
  expireCommand("hpexpireat", 319, PXAT, "Lets fields of a hash end at a Unix time in milliseconds."),
  timeCommand("httl", 320, EX, "Seconds until each field ends;"),
  timeCommand("hpttl", 321, PX, "Milliseconds until each field ends;"),
  timeCommand("hexpiretime", 322, EXAT, "The Unix time in seconds at which each field ends;"),
  timeCommand("hpexpiretime", 323, PXAT, "The Unix time in milliseconds at which each field ends;"),
  command(
    "hpersist",
    324,
    -5,
    "write fast",
    "7.4.0",
    "array",
    OF_FIELDS,
    "RW update",
    "Lets fields stay that would have ended. FIELDS and how many follow. Answers for each 1, -1 (it does not end) or -2 (there is none).",
    (context, slot, args) =>
      eachField(context, slot, arg(args, 0), onlyFields(args), NO_FIELD, (hash, field) => {
        if (hash.endsAtMs === 0) return NO_END;
        hash.setEnd(field, 0);
        return ONE;
      }),
    { parse: (args) => onlyFields(args) },
  ),
  command(
    "hgetex",
    325,
    -5,
    "write fast",
    "8.0.0",
    "array",
    OF_FIELDS,
    "RW access update",
    "The values of fields, and a new end for these (EX PX EXAT PXAT) or none (PERSIST). FIELDS and how many follow.",
    getAndSetEnds,
    { parse: getOptions },
  ),
  command(
    "hsetex",
    326,
    -6,
    "write denyoom fast",
    "8.0.0",
    "integer",
    OF_FIELDS,
    "RW insert",
    "Gives fields values and an end (EX PX EXAT PXAT, KEEPTTL: as before), if there is no key (NX) or one (XX), none of the fields (FNX) " +
      "or all (FXX). FIELDS and how many follow.",
    setWithEnds,
    { parse: setOptions },
  ),
  command(
    "hgetdel",
    327,
    -5,
    "write fast",
    "8.0.0",
    "array",
    OF_FIELDS,
    "RW access delete",
    "The values of fields, which are removed. FIELDS and how many follow.",
    (context, slot, args) =>
      eachField(context, slot, arg(args, 0), onlyFields(args), NIL, (hash, field) => {
        const value = bulk(hash.shown);
        hash.remove(field);
        return value;
      }),
    { parse: (args) => onlyFields(args) },
  ),
];

/** Of family "hash": fields that end. */
export const hashEndCommands: readonly CommandSpec[] = valueCommands("hash", commands);
