import { ReplayedGroup } from "../../core/archive/index.ts";
import { type Lsn, lsnAt, SherdError } from "../../core/base/index.ts";
import type { Reply } from "../../core/execution/commands/index.ts";
import type { LuaRuntimes } from "../../core/execution/scripting/index.ts";
import {
  type BatchId,
  type CommandGate,
  DESCRIBE_SHARD,
  SHARD_DESCRIPTION_CODEC,
  type ShardDescription,
  type ShardStateMachine,
} from "../../core/execution/state-machine/index.ts";
import { type ClusterMap, isSkipped } from "../../core/replication/cluster/index.ts";
import { type ApplyFailure, applyFailuresFileOf, stopsReplica } from "../../core/replication/replica/index.ts";
import { runTask } from "../scratch/index.ts";
import { entriesFrom } from "./logged-commands.ts";
import type { StoppedReplica } from "./stopped-node.ts";

/** The command before which a replay ends. */
export interface Stop {
  readonly lsn: Lsn;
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
  readonly state: ReplayedGroup;
  readonly machine: ShardStateMachine;
  /** Why the state lacks the end of the log, if it does. */
  problem: string | undefined;
  stop: Stop | undefined;
  /** The commands before which the node has stopped this replica, unless they have been skipped since. */
  readonly recordedFailures: readonly ApplyFailure[];
  readonly #gate: CommandGate;

  constructor(replica: StoppedReplica, lua: LuaRuntimes, map: ClusterMap, stop: Stop | undefined) {
    const { node, keyspace } = replica;
    this.replica = replica;
    this.problem = replica.logProblem;
    const skips = (lsn: Lsn): boolean => isSkipped(map, keyspace.group, lsn);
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
    this.state = new ReplayedGroup({ env: node.env, store: node.store, lua, map }, keyspace);
    this.machine = this.state.machine;
  }

  /** The LSN after the log's last entry. */
  get endLsn(): Lsn {
    return lsnAt(this.replica.last.index + 1);
  }

  #stopsAt(lsn: Lsn): boolean {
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
        await runTask(this.state.apply(entry, this.#gate));
      }
    };
    // If stopping before the command has not helped, the exception comes from the work around the entry's commands.
    await this.#runAndRecordProblem(applyAll, (cause) => ({
      lsn: this.#stopsAt(applied.lsn) ? entryLsn : applied.lsn,
      cause,
    }));
  }

  async describe(): Promise<ShardDescription> {
    const reply = await runTask(this.state.run(DESCRIBE_SHARD, []));
    return SHARD_DESCRIPTION_CODEC.decode((reply as Reply & { type: "bulk" }).bytes);
  }

  /** Does nothing after a problem, because a keyspace with corrupt rows completes no further fetch. */
  async commit(batch: BatchId): Promise<void> {
    if (this.problem !== undefined || this.stop?.cannotCommit === true) return;
    await this.#runAndRecordProblem(
      () => runTask(this.state.commit(batch)),
      (cause) => ({ lsn: this.endLsn, cause, ...this.stop, cannotCommit: true }),
    );
  }

  /** The state after the last complete command is still worth exporting. `stopFor` says how to avoid an exception. */
  async #runAndRecordProblem(work: () => Promise<unknown>, stopFor: (cause: string) => Stop): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.state.hasThrown)
        throw new StartOver({ replica: this.replica, stop: stopFor(`throws ${String(error)}`) });
      if (!(error instanceof SherdError)) throw error;
      this.problem ??= this.replica.node.withRealPaths(error.detail);
    }
  }
}
