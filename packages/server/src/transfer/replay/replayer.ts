import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { RdbTarget } from "../../core/rdb/index.ts";
import { describeBytes, sentence } from "../../remote/types.ts";
import { countOf } from "../../terminal/output.ts";
import {
  type Ask,
  type Command,
  describeIndexRefusal,
  firstError,
  INDEXES_BUILDING,
  listOf,
  readFunctions,
  type Store,
  textOf,
} from "../data/index.ts";
import { CommandParser, InvalidCommand, type LoggedCommand } from "../rdb/index.ts";
import type { Checkpoint, CheckpointKey } from "./checkpoint.ts";
import { editCostsOf } from "./edit-costs.ts";
import { TtlHolder } from "./held-ttls.ts";
import { changeIndex, type IndexChange } from "./index-commands.ts";
import { allowsJsonScripts, documentOfScript, WITHOUT_JSON_SCRIPTS } from "./json-dialect.ts";
import { COPY_AGAIN } from "./last-resorts.ts";
import { keyword, type LogOrigin } from "./rewrite.ts";
import { deleteKeys, type Scope } from "./scope.ts";
import { SlotsMove } from "./slot-moves.ts";
import { type Action, Translator } from "./translator.ts";
import { librariesIn } from "./validate.ts";

/** A transaction of the source that is larger than this is applied in parts. */
const TRANSACTION_BYTES_MAX = 32 * 1024 * 1024;
const TRANSACTION_COMMANDS_MAX = 100_000;
const TRANSACTION_EDITED_BYTES_MAX = 256 * 1024 * 1024;
/** After edits of JSON documents of this total size, the target's transaction ends as soon as the source's does. */
const BATCH_EDITED_BYTES = 32 * 1024 * 1024;
/** Further omissions are only counted. */
const NOTICES_MAX = 100;
/** These errors are about the target or its user, and not about one command. */
const REFUSES_ALL = new Set(["NOPERM", "NOAUTH", "OOM", "MISCONF", "READONLY"]);

export interface ReplayOptions {
  /** The name of the source, for messages. */
  readonly name: string;
  readonly scope: Scope;
  /** The default is `file`, about whose commands nothing is assumed. */
  readonly origin?: LogOrigin;
  /** What the target cannot take is left out, instead of stopping the work. */
  readonly skipsUnsupported: boolean;
  /** The source is lost, so the copy cannot start over. The commands of a move of slots are left out instead of stopping it. */
  readonly skipsSlotMoves?: boolean;
  /** The target is sherd, so scripts and function libraries are compiled before anything is stored. */
  readonly checksCode?: boolean;
  /** An import may split them, because its target is not used before the end. */
  readonly maySplitTransactions?: boolean;
  readonly notify: (line: string) => void;
  /**
   * Called for each of the source's commands that concerns the target, after it has been applied. `offset` is its end.
   */
  readonly onWrite?: (words: readonly Uint8Array[], offset: number) => void;
}

/** sherd reads the encodings of both vendors. */
function encodingsOf({ topology: { kind, version, isValkey } }: Store): RdbTarget {
  if (isValkey) return "valkey";
  return kind !== "sherd" && version?.startsWith("7.0.") === true ? "any" : "redis";
}

/** A command of the source, with the source's state after it. */
interface Step {
  readonly action: Action;
  readonly words: readonly Uint8Array[];
  readonly offset: number;
  readonly database: number;
  readonly isInTransaction: boolean;
}

type CommandStep = Step & { readonly action: { readonly kind: "command" } };

const isCommand = (step: Step): step is CommandStep => step.action.kind === "command";

const isFlush = ({ words }: Step): boolean => keyword(words[0]).startsWith("flush");

/** Returns the position of the MULTI before the step at `at`, or `at` if that step is not in a transaction. */
function transactionStart(steps: readonly Step[], at: number): number {
  let start = at;
  while (steps[start - 1]?.isInTransaction === true) start -= 1;
  return start;
}

/** Returns a position near the middle that is between two transactions, or 0 if there is none. */
const middleBoundary = (steps: readonly Step[]): number =>
  transactionStart(steps, steps.length >> 1) || steps.slice(0, -1).findIndex((step) => !step.isInTransaction) + 1;

/**
 * Applies the source's commands to the target, each exactly once. The commands that have arrived go into as few
 * transactions as possible, which end where the source's do. So the target is in a state that the source has had,
 * except while a transaction that it cannot take at once is applied in parts, which `#commit` reports.
 */
export class Replayer {
  /** The commands on keys that this process has applied. */
  commands = 0;
  /** Fields that go into every checkpoint. */
  fields: Partial<Checkpoint> = {};
  readonly #key: CheckpointKey;
  readonly #options: ReplayOptions;
  readonly #holder: TtlHolder;
  readonly #parser: CommandParser;
  readonly #translator: Translator;
  readonly #steps: Step[] = [];
  #omissions: number;
  #notices = 0;
  /** Whether the target has only a part of a transaction of the source. */
  #isSplit = false;
  #allowsJsonScripts: boolean | undefined;
  #hasCreatedIndex = false;
  /** It goes into the checkpoints from the first skipped command of a move on. */
  #skippedMove: Pick<Checkpoint, "haveSlotsMoved"> = {};
  readonly #ask: Ask = (command) => this.#key.store.call(Buffer.alloc(0), command);

  /** The key must have a checkpoint. The input must begin at its offset. */
  constructor(key: CheckpointKey, options: ReplayOptions) {
    const { offset, database, held, omissions, jsonDialect } = key.current as Checkpoint;
    this.#key = key;
    this.#options = options;
    this.#holder = new TtlHolder(held);
    this.#parser = new CommandParser(offset);
    this.#translator = new Translator(
      options.scope,
      this.#holder,
      database,
      encodingsOf(key.store),
      jsonDialect,
      options.origin,
    );
    this.#omissions = omissions;
  }

  /** Applies the commands that these bytes complete, except those of a transaction that has not ended. */
  async take(chunk: Uint8Array): Promise<void> {
    const [steps, translator] = [this.#steps, this.#translator];
    let ready = 0;
    try {
      for (const logged of this.#parser.push(chunk)) {
        const next = this.#translate(logged);
        let action = next instanceof Promise ? await next : next;
        if (action.kind === "command" && documentOfScript(action.command) !== undefined) {
          this.#allowsJsonScripts ??= await this.#checkJsonScripts(logged.words[1] as Uint8Array);
          if (!this.#allowsJsonScripts) action = { ...action, command: logged.words };
        }
        const { database, isInTransaction } = translator;
        steps.push({ action, words: logged.words, offset: logged.end, database, isInTransaction });
        if (!isInTransaction) ready = steps.length;
      }
    } catch (error) {
      if (!(error instanceof InvalidCommand)) throw error;
      throw new SherdError("SHERD_RDB_INVALID", `${this.#options.name}: ${error.message}.`);
    }
    const openBytes = (steps.at(-1)?.offset ?? 0) - (steps[ready]?.offset ?? Number.POSITIVE_INFINITY);
    if (openBytes > TRANSACTION_BYTES_MAX || steps.length - ready > TRANSACTION_COMMANDS_MAX) ready = steps.length;
    for (const batch of await this.#batchesOf(steps.splice(0, ready))) await this.#apply(batch);
  }

  #translate(logged: LoggedCommand): Action | Promise<Action> {
    if (this.#options.skipsSlotMoves !== true) return this.#translator.next(logged);
    return (async () => this.#translator.next(logged))().catch((error: unknown): Action => {
      if (!(error instanceof SlotsMove)) throw error;
      this.#skippedMove = { haveSlotsMoved: true };
      this.#omit({ words: logged.words, offset: logged.end }, "was skipped, because it belongs to a move of slots.");
      return { kind: "nothing" };
    });
  }

  async #checkJsonScripts(document: Uint8Array): Promise<boolean> {
    const isAllowed = await allowsJsonScripts(this.#key.store, document);
    if (!isAllowed) this.#options.notify(`warning: ${this.#options.name}: ${WITHOUT_JSON_SCRIPTS}\n`);
    return isAllowed;
  }

  async #batchesOf(steps: readonly Step[]): Promise<(readonly Step[])[]> {
    if (this.#key.store.topology.kind !== "sherd") return [steps];
    const commands = steps.map(({ action }) => action).filter((action) => action.kind === "command");
    const costs = await editCostsOf(commands, (reads) => this.#key.query(reads));
    const batches: Step[][] = [];
    let [from, next, ofBatch, ofTransaction] = [0, 0, 0, 0];
    for (const [at, { action, isInTransaction }] of steps.entries()) {
      const cost = action.kind === "command" ? (costs[next++] as number) : 0;
      ofBatch += cost;
      ofTransaction = isInTransaction ? ofTransaction + cost : 0;
      if (isInTransaction ? ofTransaction <= TRANSACTION_EDITED_BYTES_MAX : ofBatch < BATCH_EDITED_BYTES) continue;
      batches.push(steps.slice(from, at + 1));
      [from, ofBatch, ofTransaction] = [at + 1, 0, 0];
    }
    return [...batches, steps.slice(from)];
  }

  /** Stores the number of skipped and failed keys and commands now, instead of with the next checkpoint. */
  async saveOmissionCount(): Promise<void> {
    if (this.#key.current?.omissions !== this.#omissions) await this.#key.update({ omissions: this.#omissions });
  }

  async #apply(steps: readonly Step[]): Promise<void> {
    let from = 0;
    for (const [at, step] of steps.entries()) {
      const { action } = step;
      if (action.kind === "command" || action.kind === "nothing") continue;
      if (action.kind === "unsupported" && this.#options.skipsUnsupported && action.outdates === undefined) {
        this.#omit(step, `was skipped: ${action.reason}.`);
        continue;
      }
      // Functions, scripts and indexes change no keys, so they may run ahead of their transaction. Clearing keys must
      // not, nor may an index that a flush would then drop.
      const start = Math.max(from, transactionStart(steps, at));
      const end =
        action.kind === "clear" || (action.kind === "index" && steps.slice(start, at).some(isFlush)) ? at : start;
      await this.#commit(steps.slice(from, end));
      await this.#runAlone(step);
      // The next commit includes this step, so the checkpoint moves past it before a step of a later transaction runs
      // alone.
      from = end;
    }
    await this.#commit(steps.slice(from));
    await this.saveOmissionCount();
  }

  async #runAlone(step: Step): Promise<void> {
    const { action } = step;
    const { store } = this.#key;
    if (action.kind === "clear") return deleteKeys(store, action.scope);
    if (action.kind === "index") return this.#changeIndex(step, action);
    if (action.kind === "unsupported") {
      const { reason, outdates } = action;
      return outdates === undefined ? this.#refuse(step, reason) : this.#refuseAlteration(step, outdates, reason);
    }
    if (action.kind !== "code") return;
    const reply = await store.call(Buffer.alloc(0), action.command);
    const isRepeatedDelete =
      keyword(step.words[1]) === "delete" && reply instanceof RespError && /not found/i.test(reply.message);
    if (!(reply instanceof RespError) || isRepeatedDelete) return;
    const isRepeatedLoad = /already exists/i.test(reply.message) && (await this.#hasLibrariesOf(action.command));
    if (!isRepeatedLoad) this.#refuse(step, reply.message);
  }

  async #hasLibrariesOf(command: Command): Promise<boolean> {
    const stored = new Set((await readFunctions(this.#key.store)).texts.map(textOf));
    const codes = librariesIn(command);
    return typeof codes !== "string" && codes.every((code) => stored.has(textOf(code)));
  }

  /** The index would lack fields, so it is dropped if the replay goes on. */
  async #refuseAlteration(step: Step, name: Uint8Array, reason: string): Promise<void> {
    if (!this.#options.skipsUnsupported) return this.#refuse(step, reason);
    await this.#changeIndex(step, { kind: "index", verb: "drop", name });
    this.#omit(step, `was skipped, and the index was dropped: ${sentence(reason)}`);
  }

  async #changeIndex(step: Step, change: IndexChange): Promise<void> {
    const refusal = await changeIndex(this.#ask, change, this.#options.origin === "stream");
    if (refusal !== undefined && change.verb === "alter")
      return this.#refuseAlteration(step, change.name, refusal.message);
    if (refusal !== undefined) return this.#refuse(step, describeIndexRefusal(refusal));
    if (change.verb !== "create" || this.#hasCreatedIndex) return;
    this.#hasCreatedIndex = true;
    this.#options.notify(`${this.#describe(step)} has created an index. ${INDEXES_BUILDING}`);
  }

  async #commit(steps: readonly Step[]): Promise<void> {
    const last = steps.at(-1);
    if (last === undefined) return;
    const run = steps.filter(isCommand);
    const position = {
      offset: last.offset,
      database: last.database,
      held: this.#holder.held,
      omissions: this.#omissions,
    };
    const next = { ...(this.#key.current as Checkpoint), ...this.fields, ...this.#skippedMove, ...position };
    const result = await this.#key.tryCommit(
      run.map(({ action }) => action),
      next,
    );
    if (result instanceof RespError) return this.#commitInParts(steps, result);
    if (last.isInTransaction && !this.#isSplit && this.#options.maySplitTransactions !== true) {
      this.#options.notify(
        `warning: ${this.#options.name}: the target cannot take the transaction at offset ${last.offset} at once, so it is applied in parts.\n`,
      );
    }
    this.#isSplit = last.isInTransaction;
    this.commands += run.length;
    for (const { action, words, offset } of steps)
      if (action.kind !== "nothing") this.#options.onWrite?.(words, offset);
    if (result.length < run.length) this.#warnOfLostReplies(run);
    for (const [at, reply] of result.entries()) {
      // BF.MADD and BF.INSERT reply with an error for each item that they refuse.
      const error = reply instanceof RespError ? reply : firstError(listOf(reply));
      if (error !== undefined) this.#omit(run[at] as Step, `failed at the target: ${sentence(error.message)}`);
    }
  }

  /** The commands do not count as omissions, because a failover would then fail a copy that is most likely complete. */
  #warnOfLostReplies(run: readonly Step[]): void {
    this.#options.notify(
      `warning: ${this.#options.name}: the target has run ${countOf(run.length, "command")} before offset ${run.at(-1)?.offset}, ` +
        "but its reply was lost, so a command that failed there is not reported. `sherd copy --verify` compares the target with a running source.\n",
    );
  }

  /** The batch may be too large, or have a command that the target rejects. Bisection finds that one's transaction. */
  async #commitInParts(steps: readonly Step[], refusal: RespError): Promise<void> {
    const commands = steps.filter(isCommand);
    if (REFUSES_ALL.has(refusal.kind) || commands.length === 0) {
      const detail = `${this.#key.store.name} refused a transaction: ${sentence(refusal.message)}`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail);
    }
    const boundary = middleBoundary(steps);
    if (boundary > 0) return this.#commitInTwo(steps, boundary);
    if (commands.length === 1) return this.#commitWithout(steps, [refusal]);
    const isAlreadySplit = this.#isSplit || steps.at(-1)?.isInTransaction === true;
    if (isAlreadySplit || this.#options.maySplitTransactions === true) return this.#commitInTwo(steps);
    const refusals = await this.#key.refusalsOf(commands.map(({ action }) => action.command));
    if (refusals.some((one) => one !== undefined)) return this.#commitWithout(steps, refusals);
    if (this.#options.skipsUnsupported) return this.#commitInTwo(steps);
    const detail = `${this.#describe(commands[0] as Step)} begins a transaction of ${countOf(commands.length, "command")} that the target cannot take at once: ${sentence(refusal.message)} All earlier transactions have been applied.`;
    const advice = "With --skip-unsupported it is applied in parts.";
    throw new SherdError("SHERD_RDB_UNSUPPORTED", detail, { advice, lastResort: COPY_AGAIN });
  }

  async #commitInTwo(steps: readonly Step[], at: number = steps.length >> 1): Promise<void> {
    await this.#commit(steps.slice(0, at));
    await this.#commit(steps.slice(at));
  }

  /** Stops at the refused commands, or skips them. `refusals` has an element for each step that is a command. */
  #commitWithout(steps: readonly Step[], refusals: readonly (RespError | undefined)[]): Promise<void> {
    let next = 0;
    const rest = steps.map((step): Step => {
      const refusal = isCommand(step) ? refusals[next++] : undefined;
      if (refusal === undefined) return step;
      this.#refuse(step, refusal.message);
      return { ...step, action: { kind: "nothing" } };
    });
    return this.#commit(rest);
  }

  #refuse(step: Step, reason: string): void {
    if (this.#options.skipsUnsupported) return this.#omit(step, `was skipped: ${sentence(reason)}`);
    const exception = this.#isSplit ? ", but only a part of its transaction" : ", except those of its transaction";
    const detail = `${this.#describe(step)} cannot be applied: ${sentence(reason)} All earlier commands have been applied${step.isInTransaction ? exception : ""}.`;
    throw new SherdError("SHERD_RDB_UNSUPPORTED", detail);
  }

  #omit(step: Pick<Step, "words" | "offset">, what: string): void {
    this.#omissions += 1;
    this.#notices += 1;
    if (this.#notices <= NOTICES_MAX) this.#options.notify(`${this.#describe(step)} ${what}\n`);
  }

  #describe({ words: [name, first], offset }: Pick<Step, "words" | "offset">): string {
    const argument = first === undefined ? "" : ` ${describeBytes(first)}`;
    return `${this.#options.name}: ${keyword(name).toUpperCase()}${argument} (before offset ${offset})`;
  }
}
