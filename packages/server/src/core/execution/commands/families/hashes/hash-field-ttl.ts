import { type Rules, rulesAt, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import {
  EX,
  EXAT,
  type ExpireForm,
  invalidExpireTime,
  PX,
  PXAT,
  toExpiryMs,
} from "../../machinery/arguments/expire-time.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { HSETEX } from "../../machinery/events/collection-rules.ts";
import { emits, NOTED, readsFirstKey } from "../../machinery/events/rules.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, type StepFields, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands, type ShardCommand } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  ONE,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { forEachInSteps } from "../collections/for-each-with-prefetch.ts";
import { commit } from "../collections/large/trees.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { type Conditions, conditionsOf, holds } from "../keys/expiry.ts";
import { Hash } from "./hash-slow-path.ts";

type Args = readonly Uint8Array[];

const WRONG_COUNT = err("numfields should be greater than 0 and match the provided number of fields");
/** The replies for individual fields. */
const NO_FIELD = integer(-2);
const NO_TTL = integer(-1);
const REMOVED = integer(2);

/** Returns the position of the FIELDS keyword, which follows the options. */
function fieldsAt(args: Args, first: number): number {
  const at = args.findIndex((one, position) => position >= first && word(one) === "fields");
  if (at < 0 || at + 1 >= args.length) throw new ReplyError(WRONG_COUNT);
  return at;
}

/** Parses `FIELDS numfields field ...`. `size` is the number of arguments per field. */
function parseFields(args: Args, at: number, size = 1, failure: Reply = WRONG_COUNT): Args {
  const count = parseInt64(arg(args, at + 1));
  if (count === undefined) throw new ReplyError(NOT_AN_INTEGER);
  const fields = args.slice(at + 2);
  if (count <= 0n || count * BigInt(size) !== BigInt(fields.length)) throw new ReplyError(failure);
  return fields;
}

/** Parses the fields of a command that has no options. */
function onlyFields(args: Args, failure?: Reply): Args {
  if (word(arg(args, 1)) !== "fields") throwSyntaxError();
  return parseFields(args, 1, 1, failure);
}

const timedFields = (args: Args): Args => onlyFields(args, SYNTAX_ERROR);

/** Converts a TTL or timestamp argument to an absolute expiry time, which may be in the past. */
function expiryTimeOf(name: string, form: ExpireForm, time: Uint8Array, nowMs: number, rules: Rules): number {
  const value = parseInt64(time);
  if (value === undefined) throw new ReplyError(NOT_AN_INTEGER);
  const expiryMs = value < 0n ? undefined : toExpiryMs(value, form, nowMs, rules);
  if (expiryMs === undefined) throw new ReplyError(invalidExpireTime(name));
  return expiryMs;
}

type FieldStep = (hash: Hash, field: Uint8Array) => Reply;

/**
 * Returns one reply item per field. `step` is called with the cursor at each existing field, and `none` is the item for
 * a missing one.
 */
const eachField = (
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  fields: Args,
  none: Reply,
  step: FieldStep,
): Steps<Reply> => eachFieldOf(Hash.find(context, slot, key), fields, none, step);

function* eachFieldOf(hash: Hash | undefined, fields: Args, none: Reply, step: FieldStep): Steps<Reply> {
  if (hash === undefined) return array(fields.map(() => none));
  const found = new ReplyItems(hash.context);
  yield* forEachInSteps(hash, fields, stepElementsOf(hash.context), (field) =>
    found.add(hash.hasField(field) ? step(hash, field) : none),
  );
  if (hash.isChanged) commit(hash);
  return array(found.items);
}

/** Sets the expiry time of the field at the cursor. If that time has passed, removes the field and returns false. */
function applyExpiry(hash: Hash, field: Uint8Array, expiryMs: number): boolean {
  if (expiryMs > hash.expiryCutoffMs) hash.setExpiry(field, expiryMs);
  else hash.remove(field);
  hash.noteEvent(expiryMs > hash.expiryCutoffMs ? "hexpire" : "hexpired");
  return expiryMs > hash.expiryCutoffMs;
}

function expireOptions(args: Args): { readonly conditions: Conditions; readonly fields: Args } {
  const at = fieldsAt(args, 2);
  const conditions = conditionsOf(args.slice(0, at));
  if ("type" in conditions) throw new ReplyError(conditions);
  return { conditions, fields: parseFields(args, at) };
}

function expireCommand(name: string, form: ExpireForm): Pick<ShardCommand, "check"> & StepFields {
  return {
    check: toCheck((args, rules) => {
      expireOptions(args);
      expiryTimeOf(name, form, arg(args, 1), 0, rules);
    }),
    ...alwaysInSteps((context, slot, args) => {
      const { conditions, fields } = expireOptions(args);
      const expiryMs = expiryTimeOf(name, form, arg(args, 1), context.nowMs, rulesAt(context.level));
      const found = Hash.find(context, slot, arg(args, 0));
      found?.expectChanges(fields.length);
      return eachFieldOf(found, fields, NO_FIELD, (hash, field) => {
        if (!holds(conditions, hash.expiresAtMs, expiryMs)) return ZERO;
        return applyExpiry(hash, field, expiryMs) ? ONE : REMOVED;
      });
    }),
  };
}

/** It does not pause, because the time of a read moves on during a pause. */
function getExpiry(form: ExpireForm): Handler {
  return (context, slot, args) =>
    runToEnd(
      eachField(context, slot, arg(args, 0), timedFields(args), NO_FIELD, ({ expiresAtMs }) => {
        if (expiresAtMs === 0) return NO_TTL;
        return integer(
          Math.round((form.relative ? Math.max(0, expiresAtMs - context.nowMs) : expiresAtMs) / form.unitMs),
        );
      }),
    );
}

const FORMS: Readonly<Record<string, ExpireForm>> = { ex: EX, px: PX, exat: EXAT, pxat: PXAT };

/** The options of HGETEX and HSETEX. Mutually exclusive options are a syntax error. */
interface FieldOptions {
  /** The names of the given options. */
  readonly flags: ReadonlySet<string>;
  readonly form: ExpireForm | undefined;
  readonly time: Uint8Array | undefined;
  readonly fields: Args;
}

const EXCLUSIVE_OPTIONS: readonly (readonly string[])[] = [
  ["nx", "xx"],
  ["fnx", "fxx"],
  ["keepttl", "persist", ...Object.keys(FORMS)],
];

function fieldOptions(args: Args, keywords: readonly string[], size: 1 | 2): FieldOptions {
  const end = fieldsAt(args, 1);
  const flags = new Set<string>();
  let time: Uint8Array | undefined;
  for (let at = 1; at < end; at += 1) {
    const option = word(arg(args, at));
    const excluded = EXCLUSIVE_OPTIONS.find((group) => group.includes(option));
    if (excluded?.some((other) => other !== option && flags.has(other)) !== false) throwSyntaxError();
    flags.add(option);
    if (keywords.includes(option)) continue;
    at += 1;
    if (!Object.hasOwn(FORMS, option) || at === end) throwSyntaxError();
    time = args[at];
  }
  const form = Object.keys(FORMS).find((name) => flags.has(name));
  return { flags, form: form === undefined ? undefined : FORMS[form], time, fields: parseFields(args, end, size) };
}

/**
 * Returns the requested expiry time, or undefined if there is none. Callers open the key first, because a wrong type is
 * reported before an invalid time.
 */
const requestedExpiry = (
  name: string,
  { form, time }: FieldOptions,
  nowMs: number,
  rules: Rules,
): number | undefined => (form === undefined ? undefined : expiryTimeOf(name, form, time as Uint8Array, nowMs, rules));

const getOptions = (args: Args): FieldOptions => fieldOptions(args, ["persist"], 1);
const setOptions = (args: Args): FieldOptions => fieldOptions(args, ["nx", "xx", "fnx", "fxx", "keepttl"], 2);

function* getWithExpiry(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = getOptions(args);
  const found = Hash.find(context, slot, arg(args, 0));
  const expiryMs = requestedExpiry("hgetex", options, context.nowMs, rulesAt(context.level));
  return yield* eachFieldOf(found, options.fields, NIL, (hash, field) => {
    const value = bulk(hash.fieldValue);
    if (expiryMs !== undefined) applyExpiry(hash, field, expiryMs);
    else if (options.flags.has("persist") && hash.expiresAtMs !== 0) {
      hash.setExpiry(field, 0);
      hash.noteEvent("hpersist");
    }
    return value;
  });
}

function* setWithExpiry(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = setOptions(args);
  const { flags } = options;
  const hash = Hash.open(context, slot, arg(args, 0));
  if (hash.row === null ? flags.has("xx") : flags.has("nx")) return ZERO;
  const expiryMs = requestedExpiry("hsetex", options, context.nowMs, rulesAt(context.level)) ?? 0;
  const fields = options.fields.filter((_, at) => at % 2 === 0);
  if (flags.has("fnx") || flags.has("fxx")) {
    let matching = 0;
    yield* forEachInSteps(hash, fields, stepElementsOf(context), (field) => {
      if (hash.hasField(field) === flags.has("fxx")) matching += 1;
    });
    if (matching < fields.length) return ZERO;
  }
  hash.expectChanges(fields.length);
  yield* forEachInSteps(hash, fields, stepElementsOf(context), (field, at) => {
    if (options.form !== undefined && expiryMs <= context.expiryCutoffMs(slot)) {
      if (hash.hasField(field)) hash.remove(field);
      return;
    }
    const expiresAtMs = flags.has("keepttl") && hash.hasField(field) ? hash.expiresAtMs : expiryMs;
    hash.set(field, arg(options.fields, at * 2 + 1), expiresAtMs);
  });
  if (hash.isChanged) commit(hash);
  hash.noteEvent("hset");
  if (options.form !== undefined) hash.noteEvent("hexpire");
  if (options.form !== undefined && expiryMs <= context.expiryCutoffMs(slot)) hash.noteEvent("hexpired");
  return ONE;
}

export const hashFieldTtlCommands: readonly CommandSpec[] = defineCommands("hash", [
  {
    name: "hexpire",
    syntax: "HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    summary:
      "Sets the TTL of fields in seconds. Returns 1 (set), 0 (condition not met), 2 (deleted) or -2 (missing) for " +
      "each.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 316,
    level: 2,
    arity: -6,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["array"],
    events: NOTED,
    ...expireCommand("hexpire", EX),
  },
  {
    name: "hpexpire",
    syntax: "HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    summary: "Sets the TTL of fields in milliseconds. It replies like HEXPIRE.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 317,
    level: 2,
    arity: -6,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["array"],
    events: NOTED,
    ...expireCommand("hpexpire", PX),
  },
  {
    name: "hexpireat",
    syntax: "HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    summary: "Makes fields expire at a Unix time in seconds. It replies like HEXPIRE.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 318,
    level: 2,
    arity: -6,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["array"],
    events: NOTED,
    ...expireCommand("hexpireat", EXAT),
  },
  {
    name: "hpexpireat",
    syntax: "HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
    summary: "Makes fields expire at a Unix time in milliseconds. It replies like HEXPIRE.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 319,
    level: 2,
    arity: -6,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["array"],
    events: NOTED,
    ...expireCommand("hpexpireat", PXAT),
  },
  {
    name: "httl",
    syntax: "HTTL key FIELDS numfields field [field ...]",
    summary: "Returns each field's TTL in seconds, -1 if it has no TTL, or -2 if it is missing.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 320,
    level: 2,
    arity: -5,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(timedFields),
    run: getExpiry(EX),
  },
  {
    name: "hpttl",
    syntax: "HPTTL key FIELDS numfields field [field ...]",
    summary: "Returns each field's TTL in milliseconds, -1 if it has no TTL, or -2 if it is missing.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 321,
    level: 2,
    arity: -5,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(timedFields),
    run: getExpiry(PX),
  },
  {
    name: "hexpiretime",
    syntax: "HEXPIRETIME key FIELDS numfields field [field ...]",
    summary: "Returns each field's expiry as a Unix time in seconds, -1 if it has no TTL, or -2 if it is missing.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 322,
    level: 2,
    arity: -5,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    check: toCheck(timedFields),
    run: getExpiry(EXAT),
  },
  {
    name: "hpexpiretime",
    syntax: "HPEXPIRETIME key FIELDS numfields field [field ...]",
    summary: "Returns each field's expiry as a Unix time in milliseconds, -1 if it has no TTL, or -2 if it is missing.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 323,
    level: 2,
    arity: -5,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    check: toCheck(timedFields),
    run: getExpiry(PXAT),
  },
  {
    name: "hpersist",
    syntax: "HPERSIST key FIELDS numfields field [field ...]",
    summary: "Removes the TTL of fields. Returns 1 (removed), -1 (no TTL) or -2 (missing) for each.",
    since: "7.4.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 324,
    level: 2,
    arity: -5,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["array"],
    events: emits("hpersist"),
    check: toCheck((args) => onlyFields(args)),
    ...alwaysInSteps((context, slot, args) =>
      eachField(context, slot, arg(args, 0), onlyFields(args), NO_FIELD, (hash, field) => {
        if (hash.expiresAtMs === 0) return NO_TTL;
        hash.setExpiry(field, 0);
        return ONE;
      }),
    ),
  },
  {
    name: "hgetex",
    syntax:
      "HGETEX key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] " +
      "FIELDS numfields field [field ...]",
    summary: "Returns the values of fields and optionally sets or removes their TTL.",
    since: "8.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 325,
    level: 2,
    arity: -5,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["array"],
    events: readsFirstKey(NOTED),
    check: toCheck(getOptions),
    ...alwaysInSteps(getWithExpiry),
  },
  {
    name: "hsetex",
    syntax:
      "HSETEX key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT " +
      "unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value ...]",
    summary:
      "Sets fields and their TTL. NX and XX require a new or an existing key; FNX and FXX require that none or all " +
      "of the fields exist.",
    since: "8.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 326,
    level: 2,
    arity: -6,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: HSETEX,
    check: toCheck(setOptions),
    ...alwaysInSteps(setWithExpiry),
  },
  {
    name: "hgetdel",
    syntax: "HGETDEL key FIELDS numfields field [field ...]",
    summary: "Deletes fields and returns their values.",
    since: "8.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 327,
    level: 2,
    arity: -5,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["array"],
    events: emits("hdel"),
    check: toCheck((args) => onlyFields(args)),
    ...alwaysInSteps((context, slot, args) =>
      eachField(context, slot, arg(args, 0), onlyFields(args), NIL, (hash, field) => {
        const value = bulk(hash.fieldValue);
        hash.remove(field);
        return value;
      }),
    ),
  },
]);
