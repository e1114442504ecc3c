import { Glob, latin1, latin1Bytes, PATTERN_BYTES_MAX, type Rules, rulesAt } from "../../../../base/index.ts";
import { decodeFunctions, encodeFunctions, InvalidRdb, openPayload } from "../../../../rdb/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { type ErrorReply, err, quoted, wrongForm } from "../../machinery/replies/errors.ts";
import { array, bulk, bulkText, integer, mapOf } from "../../machinery/replies/replies.ts";
import { defineInternalCommand, type InternalCommand } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, type Handler, NIL, NO_KEYS, OK, type Reply } from "../../types.ts";
import { checkFlushMode } from "../keys/whole-keyspace.ts";
import {
  FUNCTION_FLAGS,
  LIBRARIES_BYTES_MAX,
  LIBRARY_IMAGES_BYTES_MAX,
  Libraries,
  type Library,
  sizeOfLibrary,
} from "./libraries.ts";

type Args = readonly Uint8Array[];

const LIBRARY_NOT_FOUND: ErrorReply = err("Library not found");
const BAD_FLUSH = err("FUNCTION FLUSH only supports SYNC|ASYNC option");
const BAD_PAYLOAD = err("DUMP payload version or checksum are wrong");
const BAD_POLICY = err("Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
const PATTERN_TOO_LONG = err(`the pattern is longer than ${PATTERN_BYTES_MAX} bytes`);
const LIBRARIES_FULL = err(
  `the function libraries would exceed ${LIBRARIES_BYTES_MAX} bytes; nothing was done. Remove unused libraries with FUNCTION DELETE.`,
);
const IMAGES_FULL = err(
  `the loaded function libraries would need more than ${LIBRARY_IMAGES_BYTES_MAX} bytes of Lua's memory; nothing was done. Remove unused libraries with FUNCTION DELETE.`,
);

/**
 * Encodes the first argument of a write, which says whether the write succeeds if its change has already been made.
 * Cluster clients send such a write to every node, so all but one of their requests find that it has.
 */
export const repetitionArgument = (isAllowed: boolean): Uint8Array => Uint8Array.of(isAllowed ? 1 : 0);

// --- Changes

/** A change returns the new libraries and its reply, or only a reply if nothing changes. */
type Change = (
  context: CommandContext,
  libraries: Libraries,
  args: Args,
  mayRepeat: boolean,
) => readonly [Libraries, Reply] | Reply;

const changing =
  (change: Change): Handler =>
  (context, _, [repetition, ...args]) => {
    const store = context.scripts.libraries;
    const libraries = store.readToReplace();
    if (libraries === undefined || !chargeFor(context, libraries)) abortCommand();
    const result = change(context, libraries, args, repetition?.[0] === 1);
    if ("type" in result) return result;
    const [next, reply] = result;
    return store.replace(new Libraries(next.all, libraries.indexes)) ? reply : abortCommand();
  };

const chargeFor = (context: CommandContext, libraries: Libraries): boolean => context.charge(libraries.bytes);

const alreadyExists = ({ name }: Library): Reply => err(`Library '${name}' already exists`);

/** Adds libraries, which replace those of the same names. */
function merged(libraries: Libraries, added: Libraries): Libraries | Reply {
  const kept = new Libraries(libraries.all.filter(({ name }) => added.named(name) === undefined));
  for (const { functions } of added.all) {
    const taken = functions.find(({ name }) => kept.find(name) !== undefined);
    if (taken !== undefined) return err(`Function ${taken.name} already exists`);
  }
  if (kept.imageBytes + added.imageBytes > LIBRARY_IMAGES_BYTES_MAX) return IMAGES_FULL;
  return kept.bytes + added.bytes > LIBRARIES_BYTES_MAX ? LIBRARIES_FULL : new Libraries([...kept.all, ...added.all]);
}

const load: Change = (context, libraries, args, mayRepeat) => {
  const library = context.scripts.examineLibrary(context, args.at(-1) as Uint8Array);
  if ("type" in library) return library;
  const existing = libraries.named(library.name);
  if (existing !== undefined && args.length === 1) {
    return mayRepeat && existing.sha === library.sha ? bulkText(library.name) : alreadyExists(library);
  }
  const next = merged(libraries, new Libraries([library]));
  return "type" in next ? next : [next, bulkText(library.name)];
};

const remove: Change = (_, libraries, [name], mayRepeat) => {
  const library = libraries.named(latin1(name as Uint8Array));
  if (library === undefined) return mayRepeat ? OK : LIBRARY_NOT_FOUND;
  return [new Libraries(libraries.all.filter((other) => other !== library)), OK];
};

function codesIn(bytes: Uint8Array, rules: Rules): readonly Uint8Array[] | ErrorReply {
  const payload = openPayload(bytes, false, rules);
  if (payload === undefined) return BAD_PAYLOAD;
  try {
    return decodeFunctions(payload, LIBRARIES_BYTES_MAX);
  } catch (error) {
    if (error instanceof InvalidRdb) return err(error.message);
    throw error;
  }
}

/** The libraries of one FUNCTION RESTORE, which must not conflict with each other. */
export class RestoredLibraries {
  readonly #found: Map<string, Library> = new Map();
  readonly #functionNames: Set<string> = new Set();
  #bytes = 0;
  #imageBytes = 0;

  get all(): Libraries {
    return new Libraries([...this.#found.values()]);
  }

  /** Returns an error instead if the library does not fit to the others. */
  add(library: Library): Reply | undefined {
    if (this.#found.has(library.name)) return alreadyExists(library);
    const taken = library.functions.find(({ name }) => this.#functionNames.has(name.toLowerCase()));
    if (taken !== undefined) return err(`Function ${taken.name} already exists`);
    const bytes = this.#bytes + sizeOfLibrary(library);
    if (bytes > LIBRARIES_BYTES_MAX) return LIBRARIES_FULL;
    this.#bytes = bytes;
    this.#imageBytes += library.imageBytes;
    this.#found.set(library.name, library);
    for (const { name } of library.functions) this.#functionNames.add(name.toLowerCase());
    return undefined;
  }

  /** The command checks this limit only at its end, together with the libraries that it keeps. */
  whyImageTooLarge({ imageBytes }: Library): Reply | undefined {
    return this.#imageBytes + imageBytes > LIBRARY_IMAGES_BYTES_MAX ? IMAGES_FULL : undefined;
  }
}

/** Examines the libraries of a payload. */
function librariesIn(context: CommandContext, payload: Uint8Array): Libraries | Reply {
  if (!context.charge(payload.length)) abortCommand();
  const codes = codesIn(payload, rulesAt(context.level));
  if ("type" in codes) return codes;
  const found = new RestoredLibraries();
  for (const code of codes) {
    const library = context.scripts.examineLibrary(context, code);
    const refusal = "type" in library ? library : found.add(library);
    if (refusal !== undefined) return refusal;
  }
  return found.all;
}

const restore: Change = (context, libraries, [payload, given], mayRepeat) => {
  const policy = given === undefined ? "append" : word(given);
  const added = librariesIn(context, payload as Uint8Array);
  if ("type" in added) return added;
  const conflicts = ({ name, sha }: Library): boolean => {
    const existing = libraries.named(name);
    return existing !== undefined && !(mayRepeat && existing.sha === sha);
  };
  const conflict = policy === "append" ? added.all.find(conflicts) : undefined;
  if (conflict !== undefined) return err(`Library ${conflict.name} already exists`);
  const next = merged(policy === "flush" ? Libraries.NONE : libraries, added);
  return "type" in next ? next : [next, OK];
};

function checkLoad([, ...args]: Args): Reply | undefined {
  const unknown = args.slice(0, -1).find((option) => word(option) !== "replace");
  return unknown && err(`Unknown option given: ${quoted(unknown)}`);
}

function checkRestore([, , policy, ...rest]: Args): Reply | undefined {
  if (rest.length > 0) return wrongForm("FUNCTION", "restore");
  return policy === undefined || /^(append|replace|flush)$/.test(word(policy)) ? undefined : BAD_POLICY;
}

const checkFlush = ([, ...args]: Args): Reply | undefined =>
  args.length > 1 ? wrongForm("FUNCTION", "flush") : checkFlushMode(args) && BAD_FLUSH;

// --- Reads

const reading =
  (read: (libraries: Libraries, args: Args, context: CommandContext) => Reply): Handler =>
  (context, slot, args) => {
    const libraries = context.scripts.libraries.read(slot);
    return libraries === undefined || !chargeFor(context, libraries) ? abortCommand() : read(libraries, args, context);
  };

interface ListOptions {
  readonly pattern: Uint8Array | undefined;
  readonly withCode: boolean;
}

function listOptions(args: Args): ListOptions | ErrorReply {
  let pattern: Uint8Array | undefined;
  let withCode = false;
  for (let at = 0; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    // Redis rejects a repeated option as an unknown argument.
    if (option === "withcode" && !withCode) withCode = true;
    else if (option === "libraryname" && pattern === undefined) {
      at += 1;
      pattern = args[at];
      if (pattern === undefined) return err("library name argument was not given");
      if (pattern.length > PATTERN_BYTES_MAX) return PATTERN_TOO_LONG;
    } else return err(`Unknown argument ${quoted(args[at] as Uint8Array)}`);
  }
  return { pattern, withCode };
}

function describe({ name, functions, code }: Library, withCode: boolean): Reply {
  const described = functions.map((one) => {
    const flags = FUNCTION_FLAGS.filter((_, bit) => (one.flags & (1 << bit)) !== 0);
    return mapOf([
      ["name", bulk(latin1Bytes(one.name))],
      ["description", one.description === null ? NIL : bulk(one.description)],
      ["flags", { type: "set", items: flags.map((text) => ({ type: "simple", text })) }],
    ]);
  });
  return mapOf([
    ["library_name", bulkText(name)],
    ["engine", bulkText("LUA")],
    ["functions", array(described)],
    ...(withCode ? [["library_code", bulk(code)] as const] : []),
  ]);
}

function list(libraries: Libraries, args: Args, context: CommandContext): Reply {
  const { pattern, withCode } = listOptions(args) as ListOptions;
  const glob = pattern && new Glob(latin1(pattern).toLowerCase());
  const items: Reply[] = [];
  for (const library of libraries.all) {
    const steps = glob?.steps ?? 0;
    if (glob?.matches(library.name.toLowerCase()) !== false) items.push(describe(library, withCode));
    if (!context.charge((glob?.steps ?? 0) - steps)) abortCommand();
  }
  return array(items);
}

/** The reply of FUNCTION STATS. A node answers nothing while it runs a function, so it never reports one. */
const functionStats = ({ all, functionCount }: Libraries): Reply =>
  mapOf([
    ["running_script", NIL],
    [
      "engines",
      mapOf([
        [
          "LUA",
          mapOf([
            ["libraries_count", integer(all.length)],
            ["functions_count", integer(functionCount)],
          ]),
        ],
      ]),
    ],
  ]);

/** The reply of FUNCTION DUMP. */
const functionDump = ({ all }: Libraries): Reply => bulk(encodeFunctions(all.map(({ code }) => code)));

const define = (fields: Omit<InternalCommand, "level" | "keys">): CommandSpec =>
  defineInternalCommand({ ...fields, level: 3, keys: NO_KEYS, keysIn: () => [] });

const GROWS = ["write", "denyoom", "noscript"] as const;
const WRITES = ["write", "noscript"] as const;
const READS = ["readonly", "noscript"] as const;

/**
 * The internal commands behind the subcommands of FUNCTION, whose names and arguments they have. The writes run on the
 * coordinator, and have a `repetitionArgument` in front. Any shard can answer the reads.
 */
export const functions: Readonly<
  Record<"load" | "delete" | "flush" | "restore" | "list" | "stats" | "dump", CommandSpec>
> = {
  load: define({ name: "function|load", opcode: 564, arity: -3, flags: GROWS, check: checkLoad, run: changing(load) }),
  delete: define({ name: "function|delete", opcode: 565, arity: 3, flags: WRITES, run: changing(remove) }),
  flush: define({
    name: "function|flush",
    opcode: 566,
    arity: -2,
    flags: WRITES,
    check: checkFlush,
    run: changing(() => [Libraries.NONE, OK]),
  }),
  restore: define({
    name: "function|restore",
    opcode: 567,
    arity: -3,
    flags: GROWS,
    check: checkRestore,
    run: changing(restore),
  }),
  list: define({
    name: "function|list",
    opcode: 568,
    arity: -1,
    flags: READS,
    check(args) {
      const options = listOptions(args);
      return "type" in options ? options : undefined;
    },
    run: reading(list),
  }),
  stats: define({ name: "function|stats", opcode: 569, arity: 1, flags: READS, run: reading(functionStats) }),
  dump: define({ name: "function|dump", opcode: 570, arity: 1, flags: READS, run: reading(functionDump) }),
};
