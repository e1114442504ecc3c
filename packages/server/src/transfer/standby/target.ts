import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import { describeBytes, sentence } from "../../remote/types.ts";
import { type Command, firstError, outageOf, type RetryOptions, Store, textOf } from "../data/index.ts";
import { type Committed, type FencedKey, RELOAD_STANDBY, type TargetCommand, TtlHolder } from "../replay/index.ts";
import { LastingFailure } from "./changes/index.ts";
import {
  type Counters,
  checkpointKeyOf,
  completeToMs,
  readCheckpoint,
  type StandbyCheckpoint,
  whyIncomplete,
  whyInexact,
} from "./checkpoint.ts";
import {
  askTarget,
  countersOf,
  describeForeignChange,
  describeLostProtection,
  expectedAfter,
  READ_COUNTERS,
} from "./target-checks.ts";

/** A busy follower changes the checkpoint several times a second, so a claim may need many attempts. */
const CLAIM_MS_MAX = 30_000;
const CLAIM_RETRY_MS = 10;
/** How sherd refuses a transaction for its size. */
const TOO_LARGE = /too large|TOO_LARGE|TOO_COSTLY|memoryMib|needed the memory/;

/** The safe way out of most lasting failures, if the standby is needed now. */
export const PROMOTE_AS_IT_IS =
  "The target keeps its data. If it must take over now, use --promote --without-source --without-archive --force.";

/** This process no longer knows the state of the target, and must read the checkpoint again. */
export class StaleCheckpoint extends SherdError {
  constructor(detail: string) {
    super("SHERD_REPLAY_STOPPED", detail, { advice: "Run the command again." });
  }
}

/** The transaction had no effect. */
export class TransactionTooLarge extends SherdError {
  constructor(detail: string) {
    super("SHERD_OPERATION_FAILED", detail, { advice: "Raise the target's memoryMib, and run the command again." });
  }
}

export const divergedError = ({ name }: Store, reason: string): SherdError =>
  new LastingFailure("SHERD_REPLAY_STOPPED", `${name} is no longer an exact copy. ${reason}`, {
    advice:
      "The target keeps its data, and --promote --force opens it nevertheless. To follow again, remove the cause first.",
    lastResort: RELOAD_STANDBY,
  });

export function mustNotHaveDiverged(store: Store, { diverged, accepted }: StandbyCheckpoint): void {
  if (diverged !== undefined && accepted !== true) throw divergedError(store, diverged);
}

/** Opens a store whose connections may write to a read-only cluster. They all go to the one address. */
export async function withStandbyStore<T>(
  address: RespAddress,
  options: RetryOptions,
  body: (store: Store) => Promise<T>,
): Promise<T> {
  const direct = { ...address, isOnlyRoute: true };
  const isSherd = await Store.using(direct, options, async (store) => {
    if (store.topology.kind === "cluster")
      throw new SherdError(
        "SHERD_CONFIG_INVALID",
        `${store.name} is a Redis Cluster, which has no transactions across slots.`,
        {
          advice: "The target must be a sherd cluster, or a single Redis or Valkey.",
        },
      );
    if (store.topology.kind === "sherd") await askTarget(store, "SHERD.STANDBY", "WRITER");
    return store.topology.kind === "sherd";
  });
  // The check runs on each new connection before any other command. A lasting refusal shows at the first write.
  const checkIdentity: RespAddress["checkIdentity"] = async (ask) =>
    (await address.checkIdentity?.(ask)) ?? outageOf(await ask(["SHERD.STANDBY", "WRITER"]));
  return Store.using(isSherd ? { ...direct, checkIdentity } : direct, options, async (store) => {
    await checkpointKeyOf(store).mustAllowTransactions();
    return body(store);
  });
}

/** The right to change a standby. It ends when another process claims the checkpoint. */
export class StandbyTarget {
  readonly store: Store;
  readonly ttls: TtlHolder;
  readonly #key: FencedKey<StandbyCheckpoint>;
  readonly #knownDatabases: Set<number> = new Set([0]);
  /** A Redis' statistics at the end of the last transaction. */
  #counters: Counters | undefined;
  #hasRestarted = false;

  private constructor(key: FencedKey<StandbyCheckpoint>) {
    this.store = key.store;
    this.#key = key;
    this.ttls = new TtlHolder(this.checkpoint.held);
    this.#counters = this.checkpoint.counters;
  }

  /** Fences all other processes. `decide` returns the fields to change, or a sentence that says why it must wait. */
  static async claim(
    store: Store,
    owner: string,
    decide: (found: StandbyCheckpoint) => Partial<StandbyCheckpoint> | string,
  ): Promise<StandbyTarget> {
    const key = checkpointKeyOf(store);
    for (const untilMs = performance.now() + CLAIM_MS_MAX; ; await sleep(CLAIM_RETRY_MS)) {
      const found = await key.read();
      if (found === undefined) throw new StaleCheckpoint(`${store.name} is not a standby: it has no key ${key.name}.`);
      const [fields, target] = [decide(found), new StandbyTarget(key)];
      mustNotHaveDiverged(store, typeof fields === "string" ? found : { ...found, ...fields });
      try {
        if (typeof fields === "string") throw new StaleCheckpoint(`${store.name} is incomplete. ${fields}`);
        await target.update({ ...fields, owner, epoch: found.epoch + (found.owner === owner ? 0 : 1) });
        return target;
      } catch (error) {
        if (!(error instanceof StaleCheckpoint) || performance.now() >= untilMs) throw error;
      }
    }
  }

  /**
   * Claims the target for its promotion, after which no follower claims it. The target must be complete, or with
   * `isForced` only loaded. `accept` may throw.
   */
  static takeOver(
    store: Store,
    isForced: boolean,
    accept?: (found: StandbyCheckpoint) => void,
  ): Promise<StandbyTarget> {
    return StandbyTarget.claim(store, randomUUID(), (found) => {
      accept?.(found);
      const reason =
        found.phase === "releasing" || (isForced && found.phase !== "loading") ? undefined : whyIncomplete(found);
      return reason ?? (found.phase === "following" ? { phase: "promoting" } : {});
    });
  }

  /** Lets followers and promotions go on with a target that has diverged. Returns false if that changes nothing. */
  static async acceptDivergence(store: Store): Promise<boolean> {
    const found = await readCheckpoint(store);
    if (found === undefined || found.accepted === true) return false;
    const diverged =
      found.diverged ?? (store.topology.kind === "sherd" ? await describeLostProtection(store, found) : undefined);
    if (diverged === undefined) return false;
    await StandbyTarget.claim(store, randomUUID(), () => ({ diverged, accepted: true }));
    return true;
  }

  get checkpoint(): StandbyCheckpoint {
    return this.#key.current as StandbyCheckpoint;
  }

  /** Tells whether a Redis has restarted since the last call, and so has lost its scripts. */
  takeRestart(): boolean {
    const hasRestarted = this.#hasRestarted;
    this.#hasRestarted = false;
    return hasRestarted;
  }

  /**
   * Runs the commands and changes the checkpoint, atomically. EXEC does not undo anything if a command fails, so the
   * new checkpoint must be right even then. It returns only if all commands are known to have succeeded.
   */
  async update(fields: Partial<StandbyCheckpoint>, commands: readonly TargetCommand[] = []): Promise<void> {
    await this.mustHaveDatabases(commands.map(({ database }) => database));
    // A promotion changes TTLs outside these transactions.
    const isWatched = this.store.topology.kind === "single" && ["loading", "following"].includes(this.checkpoint.phase);
    const expected = isWatched && this.#counters !== undefined ? expectedAfter(this.#counters) : undefined;
    const counters = commands.length === 0 ? expected : undefined;
    const sent = isWatched ? [READ_COUNTERS, ...commands, READ_COUNTERS] : commands;
    const result = await this.#key.transact(sent, { ...this.checkpoint, held: this.ttls.held, counters, ...fields });
    const replies = this.#repliesOf(result, sent.length > 0);
    if (isWatched) await this.#compareCounters(replies);
    else this.#counters = undefined;
    await this.#mustHaveSucceeded(sent, replies);
  }

  /**
   * Works like `update` for a Redis, with more commands than fit into this process' memory. The caller must have produced
   * them once before, so that `ttls` is complete, and must have checked their databases.
   */
  async updateStreaming(
    fields: Partial<StandbyCheckpoint>,
    parts: AsyncIterable<readonly TargetCommand[]>,
  ): Promise<void> {
    async function* sent(): AsyncGenerator<readonly TargetCommand[]> {
      yield [READ_COUNTERS];
      yield* parts;
      yield [READ_COUNTERS];
    }
    const next = { ...this.checkpoint, held: this.ttls.held, counters: undefined, ...fields };
    const replies = this.#repliesOf(await this.#key.transactStream(sent(), next), true);
    await this.#compareCounters(replies);
    // If the error lasts, the repair names its command and key.
    const error = firstError(replies);
    if (error !== undefined)
      throw new StaleCheckpoint(`A command failed at ${this.store.name}: ${sentence(error.message)}`);
  }

  /**
   * Sends an idempotent FT command, and returns its error, or else OK. A Redis gets it in a transaction, because its
   * statistics would otherwise show a write by another client.
   */
  async changeIndex(command: Command): Promise<RespValue> {
    if (this.store.topology.kind === "sherd") {
      const outcome = await this.#key.callIfUnchanged(command);
      if (outcome === "changed") throw new StaleCheckpoint(`The checkpoint at ${this.store.name} has changed.`);
      return outcome instanceof RespError ? outcome : "OK";
    }
    try {
      await this.update({}, [{ database: 0, command }]);
      return "OK";
    } catch (error) {
      if (error instanceof SherdError && error.cause instanceof RespError) return error.cause;
      throw error;
    }
  }

  /** Makes a sherd cluster answer reads with LOADING until the next `report`. A Redis has no such means. */
  refuseReads(): Promise<void> {
    return this.#report("0");
  }

  /** Tells a sherd cluster how old its data is, and lets it serve reads if that is complete. */
  report(): Promise<void> {
    if (whyIncomplete(this.checkpoint) !== undefined) return this.refuseReads();
    const { position } = this.checkpoint;
    const doubt = whyInexact(this.checkpoint) === undefined ? [] : ["DOUBTFUL"];
    return this.#report(String(Math.floor(completeToMs(position))), ...doubt);
  }

  /** Deletes the checkpoint. */
  remove(): Promise<void> {
    return this.#key.commit(undefined);
  }

  /** Throws if others may have changed a sherd cluster. For a Redis, each `update` checks that. */
  async mustBeIntact(): Promise<void> {
    if (this.store.topology.kind === "sherd")
      await this.#stopIf(await describeLostProtection(this.store, this.checkpoint));
  }

  /** If SELECT failed in a transaction, the commands after it would run in another database. */
  async mustHaveDatabases(databases: readonly number[]): Promise<void> {
    for (const database of databases) {
      if (this.#knownDatabases.has(database)) continue;
      const [reply] = await this.#key.query([{ database: 0, command: ["SELECT", String(database)] }]);
      if (reply instanceof RespError) {
        const detail = `The source uses database ${database}, which ${this.store.name} refuses: ${sentence(reply.message)}`;
        throw new LastingFailure("SHERD_OPERATION_FAILED", detail, {
          advice: "Raise its setting `databases`, and run the command again.",
        });
      }
      this.#knownDatabases.add(database);
    }
  }

  /** A process that was replaced must not end its successor's load, even by a retry. */
  async #report(...words: readonly string[]): Promise<void> {
    const { name, topology } = this.store;
    if (topology.kind !== "sherd") return;
    const outcome = await this.#key.callIfUnchanged(["SHERD.STANDBY", "REPORT", ...words]);
    if (outcome === "changed") throw new StaleCheckpoint(`The checkpoint at ${name} has changed.`);
    if (outcome instanceof RespError)
      throw new SherdError(
        "SHERD_OPERATION_FAILED",
        `${name} refused SHERD.STANDBY REPORT: ${sentence(outcome.message)}`,
      );
  }

  #repliesOf(replies: Committed | "changed", hasCommands: boolean): readonly RespValue[] {
    const { name } = this.store;
    if (replies === "changed") throw new StaleCheckpoint(`The checkpoint at ${name} has changed.`);
    if (replies instanceof RespError) {
      const detail = `${name} refused a transaction: ${sentence(replies.message)}`;
      throw TOO_LARGE.test(replies.message)
        ? new TransactionTooLarge(detail)
        : new SherdError("SHERD_OPERATION_FAILED", detail, { cause: replies });
    }
    if (hasCommands && replies.length === 0)
      throw new StaleCheckpoint(`The reply of ${name} to a transaction was lost.`);
    return replies;
  }

  /** The first and the last reply must be those to `READ_COUNTERS`. */
  async #compareCounters(replies: readonly RespValue[]): Promise<void> {
    const [expected, found] = [this.#counters && expectedAfter(this.#counters), countersOf(replies[0])];
    this.#counters = countersOf(replies.at(-1));
    if (expected === undefined) return;
    this.#hasRestarted ||= found?.processId !== expected.processId;
    await this.#stopIf(describeForeignChange(expected, found));
  }

  async #stopIf(diverged: string | undefined): Promise<void> {
    if (diverged === undefined || this.checkpoint.accepted === true) return;
    this.#counters = undefined;
    await this.update({ diverged });
    throw divergedError(this.store, diverged);
  }

  async #mustHaveSucceeded(commands: readonly TargetCommand[], replies: readonly RespValue[]): Promise<void> {
    const at = replies.findIndex((reply) => reply instanceof RespError);
    if (at < 0) return;
    // The other commands have run, so readers would see a part of a transaction until the repair.
    if (this.checkpoint.pending === true) await this.refuseReads();
    const { database, command } = commands[at] as TargetCommand;
    const key = command.find((word) => typeof word !== "string");
    const what = textOf(command[0]).toUpperCase() + (key === undefined ? "" : ` ${describeBytes(key)}`);
    const detail = `${what} failed in database ${database} of ${this.store.name}: ${sentence((replies[at] as RespError).message)}`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail, {
      cause: replies[at],
      advice:
        "Remove the cause, and run the command again, which repairs the target. Until then, a promotion needs --force.",
    });
  }
}
