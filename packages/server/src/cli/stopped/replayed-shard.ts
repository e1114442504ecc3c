import { index, SherdError, slot as toSlot } from "../../core/base/index.ts";
import { type CommandSpec, commandByOpcode, type Reply } from "../../core/execution/commands/index.ts";
import type { ScriptDependencies } from "../../core/execution/scripting/index.ts";
import {
  type ApplyResult,
  type BatchId,
  type CommandGate,
  DESCRIBE_SHARD,
  EntryEncoder,
  FINISH,
  FINISH_CODEC,
  LSNS_PER_ENTRY,
  type ReplySink,
  SHARD_DESCRIPTION_CODEC,
  type ShardDescription,
  ShardStateMachine,
} from "../../core/execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../core/raft/index.ts";
import { type ClusterMap, isSkipped } from "../../core/replication/cluster/index.ts";
import {
  type ApplyFailure,
  applyFailuresFileOf,
  readAllKeys,
  stopsReplica,
} from "../../core/replication/replica/index.ts";
import type { Pins, ScannedKey } from "../../core/storage/store/index.ts";
import { entriesFrom, hasCommands } from "./logged-commands.ts";
import type { StoppedReplica } from "./stopped-node.ts";

/** The command before which a replay ends. */
export interface Stop {
  readonly lsn: number;
  /** Completes a sentence whose subject is the command. */
  readonly cause: string;
  /** Committing the shard's prepared cross-shard batch throws. */
  readonly cannotCommit?: true;
}

/** Thrown to discard all scratch stores, and to replay the logs again. */
export class StartOver extends Error {
  readonly failure: { readonly replica: StoppedReplica; readonly stop: Stop } | undefined;

  constructor(failure?: StartOver["failure"]) {
    super("the replay starts over");
    this.failure = failure;
  }
}

/** The state machine of a stopped replica, on its node's scratch store. */
export class ReplayedShard {
  readonly replica: StoppedReplica;
  readonly machine: ShardStateMachine;
  /** Why the state lacks the end of the log, if it does. */
  problem: string | undefined;
  stop: Stop | undefined;
  /** The commands before which the node has stopped this replica, unless they have been skipped since. */
  readonly recordedFailures: readonly ApplyFailure[];
  readonly #gate: CommandGate;
  /** The state machine may be half changed. */
  #hasThrown = false;
  /** Ends the wait for rows that turn out to be corrupt. */
  #onCorruption: (error: SherdError) => void = () => {};

  constructor(replica: StoppedReplica, scripts: ScriptDependencies, map: ClusterMap, stop: Stop | undefined) {
    const { node, keyspace } = replica;
    this.replica = replica;
    this.problem = replica.logProblem;
    const skips = (lsn: number): boolean => isSkipped(map, keyspace.group, lsn);
    this.recordedFailures = node
      .failuresOf(keyspace)
      .filter((one) => stopsReplica(one) && one.lsn >= replica.rowsLsn && one.lsn < this.endLsn && !skips(one.lsn));
    // A recorded exception is tried again, because this release may have the fix. A death would end this process too.
    const death = this.recordedFailures.find(({ error }) => error === undefined);
    const cause = `has repeatedly ended its process (to try it again, delete ${applyFailuresFileOf(keyspace)})`;
    this.stop = stop ?? (death && { lsn: death.lsn, cause });
    this.#gate = (lsn) => {
      if (this.#stopsAt(lsn)) return "stop";
      return skips(lsn) ? "skip" : "run";
    };
    this.machine = new ShardStateMachine(node.env, keyspace, commandByOpcode, undefined, undefined, scripts);
    keyspace.setOwner({
      hasRows: true,
      isOnlyCopy: true,
      onFreeze: () => {
        if (!this.#hasThrown) this.machine.saveSystemRows();
      },
      onDurable: () => {},
      onFlushedToTables: () => {},
      onCorruption: (error) => this.#onCorruption(error),
    });
  }

  /** The LSN after the log's last entry. */
  get endLsn(): number {
    return (this.replica.last.index + 1) * LSNS_PER_ENTRY;
  }

  #stopsAt(lsn: number): boolean {
    return this.stop !== undefined && lsn >= this.stop.lsn;
  }

  /**
   * Applies the log up to `stop`, also the entries that are not known to be committed, because they may be acknowledged.
   * Throws `StartOver` if a command throws.
   */
  async replay(isInterrupted: () => boolean): Promise<void> {
    const { applied } = this.machine;
    let entryLsn = applied.lsn;
    const applyAll = async (): Promise<void> => {
      for (const entry of entriesFrom(this.replica, applied.lsn)) {
        if (this.#stopsAt(applied.lsn) || isInterrupted()) return;
        entryLsn = applied.lsn;
        await this.#apply(entry, undefined, this.#gate);
      }
    };
    // If stopping before the command has not helped, the exception comes from the work around the entry's commands.
    await this.#runAndRecordProblem(applyAll, (cause) => ({
      lsn: this.#stopsAt(applied.lsn) ? entryLsn : applied.lsn,
      cause,
    }));
  }

  async describe(): Promise<ShardDescription> {
    return SHARD_DESCRIPTION_CODEC.decode(((await this.#run(DESCRIBE_SHARD, [])) as Reply & { type: "bulk" }).bytes);
  }

  /** Does nothing after a problem, because a keyspace with corrupt rows completes no further fetch. */
  async commit(batch: BatchId): Promise<void> {
    if (this.problem !== undefined || this.stop?.cannotCommit === true) return;
    await this.#runAndRecordProblem(
      () => this.#run(FINISH, [FINISH_CODEC.encode({ upTo: batch, committed: batch })]),
      (cause) => ({ lsn: this.endLsn, cause, ...this.stop, cannotCommit: true }),
    );
  }

  /** The state after the last complete command is still worth exporting. `stopFor` says how to avoid an exception. */
  async #runAndRecordProblem(work: () => Promise<unknown>, stopFor: (cause: string) => Stop): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#hasThrown) throw new StartOver({ replica: this.replica, stop: stopFor(`throws ${String(error)}`) });
      if (!(error instanceof SherdError)) throw error;
      this.problem ??= this.replica.node.withRealPaths(error.detail);
    }
  }

  /** Applies one operation as an entry of its own, after whatever was applied of the next entry of the log. */
  async #run({ opcode }: CommandSpec, args: readonly Uint8Array[]): Promise<Reply | undefined> {
    const { applied } = this.machine;
    if (this.problem !== undefined || applied.commandsApplied > 0)
      applied.advance(index(applied.index + 1), applied.term);
    const encoder = new EntryEncoder();
    encoder.add(opcode, toSlot(0), undefined, args);
    const data = encoder.finish(applied.logTimeMs);
    let result: Reply | undefined;
    const reply = (_position: number, given: Reply): void => {
      result = given;
    };
    await this.#apply({ index: index(applied.index + 1), term: applied.term, kind: EntryKind.normal, data }, { reply });
    return result;
  }

  async #apply(entry: Entry, replies?: ReplySink, gate?: CommandGate): Promise<void> {
    const { node, keyspace } = this.replica;
    const { applied } = this.machine;
    if (node.store.full) await new Promise<void>((done) => node.store.flush(done));
    if (!hasCommands(entry)) {
      applied.advance(entry.index, entry.term);
      return keyspace.setAppliedIndex(entry.index);
    }
    // The rows of a command stay pinned until it is done, or they could evict each other for ever.
    const pinned: Pins[] = [];
    for (;;) {
      const { lsn } = applied;
      let result: ApplyResult;
      try {
        result = this.machine.apply(entry, replies, undefined, gate);
      } catch (error) {
        this.#hasThrown = !(error instanceof SherdError && error.code === "SHERD_ENTRY_UNREADABLE");
        throw error;
      }
      keyspace.setAppliedIndex(applied.index);
      if (applied.lsn > lsn) for (const pins of pinned.splice(0)) pins.release();
      if (result.kind === "applied" || gate?.(applied.lsn) === "stop") return;
      if (result.kind !== "cacheMiss") continue;
      const { rows, databaseToList } = result;
      if (databaseToList !== undefined) await this.#readKeys(databaseToList);
      if (rows.length > 0) pinned.push(await this.#await<Pins>((done) => keyspace.fetch(rows, done)));
    }
  }

  async #readKeys(database: number): Promise<void> {
    const { node, keyspace } = this.replica;
    const wanted = { database, withExpiries: this.machine.keyspace.expiringKeys > 0, isOver: () => false };
    const keys = await this.#await<readonly ScannedKey[]>((done) => readAllKeys(node.store, keyspace, wanted, done));
    this.machine.provideKeyList(database, keys);
  }

  #await<Result>(start: (done: (result: Result) => void) => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#onCorruption = reject;
      start(resolve);
      this.replica.node.env.requestIteration();
    });
  }
}
