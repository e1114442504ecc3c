import { DATABASES } from "../../core/base/index.ts";
import { checkFlushMode } from "../../core/execution/commands/index.ts";
import type { RdbTarget } from "../../core/rdb/index.ts";
import { type Command, textOf } from "../data/index.ts";
import type { LoggedCommand } from "../rdb/index.ts";
import type { TtlHolder } from "./held-ttls.ts";
import { type IndexAction, indexActionOf, isIndexCommand } from "./index-commands.ts";
import { fromJsonDialect, type JsonDialect } from "./json-dialect.ts";
import { isIgnoredRepetition, keyword, type LogOrigin, rewrite, Unsupported } from "./rewrite.ts";
import { databaseIn, type Scope, type SlotRanges } from "./scope.ts";
import { isSlotCommand, mustOwn, SlotsMove, slotsClearedBy } from "./slot-moves.ts";
import { mustBeValid } from "./validate.ts";

/** What the target must do for one command of the source. */
export type Action =
  | { readonly kind: "nothing" }
  /** A command that runs in a transaction with the checkpoint. */
  | { readonly kind: "command"; readonly database: number; readonly command: Command }
  /** A command on functions or scripts. It runs by itself, and may run twice. */
  | { readonly kind: "code"; readonly command: Command }
  /** The deletion of all keys in some slots, such as FLUSHALL on one master. It runs by itself, and may run twice. */
  | { readonly kind: "clear"; readonly scope: Scope }
  | IndexAction;

const NOTHING: Action = { kind: "nothing" };
/** These change no data. The last two are about the idempotent producers of a stream, which sherd does not have. */
const IGNORED = new Set(["ping", "replconf", "publish", "spublish", "xidmprecord", "xcfgset"]);

/** Follows the source's log, and tells what each command means for the target. */
export class Translator {
  /** The source's selected database. */
  database: number;
  isInTransaction = false;
  readonly #scope: Scope;
  readonly #holder: TtlHolder;
  readonly #target: RdbTarget;
  readonly #origin: LogOrigin;
  /** The source's JSON module, if the target has another one. */
  readonly #jsonDialect: JsonDialect | undefined;

  /** `target` chooses the encodings for the payloads of RESTORE. */
  constructor(
    scope: Scope,
    holder: TtlHolder,
    database: number,
    target: RdbTarget = "redis",
    jsonDialect?: JsonDialect,
    origin: LogOrigin = "file",
  ) {
    this.#origin = origin;
    this.#jsonDialect = target === "valkey" ? undefined : jsonDialect;
    this.#target = target;
    this.#scope = scope;
    this.#holder = holder;
    this.database = database;
  }

  /** It is asynchronous only for rare commands, which saves a promise for the others. */
  next({ words }: LoggedCommand): Action | Promise<Action> {
    const refuse = (error: unknown): Action => {
      if (error instanceof Unsupported) return { kind: "unsupported", reason: error.message };
      throw error;
    };
    try {
      const action = this.#translate(keyword(words[0]), words);
      return action instanceof Promise ? action.then(this.#validated).catch(refuse) : this.#validated(action);
    } catch (error) {
      return refuse(error);
    }
  }

  readonly #validated = (action: Action): Action => {
    if (action.kind === "command") for (const key of mustBeValid(action.command)) mustOwn(this.#scope, key);
    return action;
  };

  #translate(name: string, words: readonly Uint8Array[]): Action | Promise<Action> {
    if (name === "select") this.database = selectedBy(words);
    else if (name === "multi" || name === "exec") this.isInTransaction = name === "multi";
    else if (name === "function" || name === "script")
      return { kind: "code", command: this.#origin === "stream" ? repeatable(name, words) : words };
    else if (!IGNORED.has(name)) return this.#onKeys(name, words);
    return NOTHING;
  }

  #onKeys(name: string, words: readonly Uint8Array[]): Action | Promise<Action> {
    const scope = this.#scope;
    if (name === "restore-asking" && scope.slots !== undefined) throw new SlotsMove();
    if (isSlotCommand(name)) return this.#clear(scope.only?.to, slotsClearedBy(name, words, scope));
    if ((name === "flushall" || name === "flushdb") && checkFlushMode(words.slice(1)) !== undefined)
      throw new Unsupported(`${name.toUpperCase()} has an unknown option`);
    if (name === "flushall") return this.#clear(scope.only?.to);
    const database = databaseIn(scope, this.database);
    const action = (command: Command | undefined): Action =>
      database === undefined || command === undefined ? NOTHING : { kind: "command", database, command };
    if (scope.only !== undefined && (name === "move" || name === "copy" || name === "swapdb"))
      return action(withinOneDatabase(name, words, this.database, scope.only.from));
    if (database === undefined) return NOTHING;
    if (!(database < DATABASES)) throw new Unsupported(`only databases 0 to ${DATABASES - 1} are supported`);
    if (isIndexCommand(name)) return indexActionOf(name, words, database === 0 && this.database === 0) ?? NOTHING;
    if (name === "flushdb") return this.#clear(database);
    if (name === "swapdb") return action(words);
    if (name === "xadd" && isIgnoredRepetition(words)) {
      // Only in a server's own log does this form mean a repetition.
      if (this.#origin === "file") throw new Unsupported("sherd has no idempotent producers (XADD with IDMP)");
      return NOTHING;
    }
    const command = rewrite(name, words, { hold: this.#holder.hold, target: this.#target, origin: this.#origin });
    if (this.#jsonDialect !== undefined && name.startsWith("json.")) {
      mustBeValid(words);
      return action(fromJsonDialect(this.#jsonDialect, name, words));
    }
    return command instanceof Promise
      ? command.then(action)
      : action(this.#holder.withRealConditions(command, mustBeValid));
  }

  /** Undefined means all databases. */
  #clear(database: number | undefined, slots: SlotRanges | undefined = this.#scope.slots): Action {
    if (slots?.length === 0) return NOTHING;
    const only = database === undefined ? undefined : { from: database, to: database };
    if (slots !== undefined) return { kind: "clear", scope: { only, slots } };
    const command = [database === undefined ? "flushall" : "flushdb"];
    return { kind: "command", database: database ?? 0, command };
  }
}

function selectedBy(words: readonly Uint8Array[]): number {
  const text = textOf(words[1]);
  if (words.length !== 2 || !/^(0|[1-9]\d{0,9})$/.test(text)) throw new Unsupported("SELECT names no database");
  return Number(text);
}

/** Every master of a cluster logs the same FUNCTION commands, and a command may be repeated after a restart. */
function repeatable(name: string, words: readonly Uint8Array[]): Command {
  const subcommand = name === "function" ? keyword(words[1]) : "";
  if (subcommand === "load") return [name, subcommand, "replace", words.at(-1) as Uint8Array];
  return subcommand === "restore" && keyword(words[3]) !== "flush" ? [...words.slice(0, 3), "replace"] : words;
}

/**
 * Translates a command on two databases, of which only `copied` is copied. Returns undefined if the command does not
 * change that one.
 */
function withinOneDatabase(
  name: string,
  words: readonly Uint8Array[],
  selected: number,
  copied: number,
): Command | undefined {
  const numberAt = (at: number): number => Number(textOf(words[at]));
  const option = words.findIndex((word, at) => at > 2 && keyword(word) === "db");
  const from = name === "swapdb" ? numberAt(1) : selected;
  const to = name !== "copy" ? numberAt(2) : option < 0 ? selected : numberAt(option + 1);
  if (to !== copied && name !== "swapdb") return name === "move" ? ["del", words[1] as Uint8Array] : undefined;
  if (name === "copy" && from === copied) return [...words.slice(0, 3), "replace"];
  if (name === "swapdb" && (from === to || (from !== copied && to !== copied))) return undefined;
  throw new Unsupported(`${name.toUpperCase()} brings keys from a database that is not copied`);
}
