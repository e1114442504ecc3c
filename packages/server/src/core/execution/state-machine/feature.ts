import { type Slot, slot as toSlot } from "../../base/index.ts";
import type { Clock, Env } from "../../env/index.ts";
import type { Keyspace, Store } from "../../storage/store/index.ts";
import type { AdmissionControl } from "../admission/index.ts";
import type { CommandSpec, Reply } from "../commands/index.ts";
import type { AppliedState } from "./applied.ts";
import type { DecodedCommand } from "./entry.ts";
import type { EvictionServices } from "./eviction/types.ts";
import type { KeyCounts } from "./keyspace/key-counts.ts";
import type { CommandLimits } from "./limits/command-limits.ts";
import { type SlotOwnership } from "./moves/ownership.ts";
import type { ShardOperation } from "./opcodes.ts";
import type { RowContext } from "./rows/row-context.ts";
import { type ParticipantState } from "./two-phase/participant-state.ts";

/**
 * A replicated feature of a shard, such as expiry or sessions. It is a plug-in of the apply loop (`ShardStateMachine`),
 * and has up to four parts:
 * - Log operations, which are internal commands that nodes propose.
 * - Stored state. The feature loads it from the system rows when it is created, and writes it in `save`.
 * - A guard, which checks every command.
 * - Leader jobs, which run in the background.
 *
 * Everything except the leader jobs must be deterministic: it may depend only on the shard's state and on the entry.
 */
export interface ShardFeature<Operation extends ShardOperation = never> {
  readonly operations: Readonly<Record<Operation, OperationHandler>>;
  readonly guard?: CommandGuard;
  /** Called before the commands of an entry, and again each time that `apply` continues the entry. */
  beginEntry?(logTimeMs: number): void;
  /** Called after the last command of an entry. */
  endEntry?(): void;
  /** Writes the system rows that have changed since the last call. They are flushed atomically with the data. */
  save?(rows: SystemRowWriter): void;
  leaderJobs?(node: JobServices, replica: JobReplica): readonly LeaderJob[];
}

/**
 * Applies one log operation. `version` is its `AppliedState.nextVersion`. If the handler needs rows that
 * are not in memory, it must call `abortCommand` before it changes anything, and it is called again when they have been
 * fetched.
 */
export type OperationHandler = (command: DecodedCommand, version: number) => Reply;

/**
 * A check that runs before every command and operation of an entry. It is on the hot path, so it must not allocate for
 * a command that does not concern it.
 */
export interface CommandGuard {
  /** Returns a reply to give instead of running the command. It is called again each time the command restarts. */
  before(command: DecodedCommand): Reply | undefined;
  /** Called once with the final reply of a command that `before` has let through. */
  after(command: DecodedCommand, reply: Reply): void;
}

export interface SystemRowWriter {
  readonly put: (name: string, bytes: Uint8Array) => void;
  readonly remove: (name: string) => void;
}

/** The state of a shard that all features share. */
export interface ShardState {
  readonly keyspace: Keyspace;
  readonly applied: AppliedState;
  readonly counts: KeyCounts;
  readonly context: RowContext;
  readonly limits: CommandLimits;
  readonly participant: ParticipantState;
  readonly ownership: SlotOwnership;
}

/** Background work of a shard's leader. A job changes the state only by proposing log operations. */
export interface LeaderJob {
  /** Called on every tick, also on followers. The job must check `JobReplica.canSubmit` itself. */
  tick(nowMs: number): void;
  /** The replica has stopped leading. Requests in flight may never complete, and the next leader continues the work. */
  leadershipLost(): void;
  /** The store has durably flushed the state as of this log time. */
  flushed?(logTimeMs: number): void;
}

/** What leader jobs use of their node. */
export interface JobServices {
  readonly env: Pick<Env, "monotonicMs">;
  readonly clock: Clock;
  readonly store: Store;
  readonly admission: AdmissionControl;
  /** Expired keys are deleted in the background, even if no command accesses them. */
  readonly activeExpiry: boolean;
  /** Without it, no keys are evicted. */
  readonly eviction?: EvictionServices;
}

/** What leader jobs use of their replica. */
export interface JobReplica {
  readonly leads: boolean;
  /** The replica is the leader, and has capacity for another request. */
  readonly canSubmit: boolean;
  /** The replica is logging a large write in parts. */
  readonly isStaging: boolean;
  /** Proposes an operation. If it is large (see `isLargeRequest`), later writes can overtake it. */
  submitWrite(request: InternalRequest, args: readonly Uint8Array[]): void;
}

/** A request for a log operation that a leader proposes itself. It is never forwarded or retried. */
export class InternalRequest {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot: Slot;
  readonly redirect = false;
  readonly allowStale = false;
  /** Called without a reply if the request was not proposed. */
  readonly complete: (reply?: Reply) => void;

  constructor(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    complete: (reply?: Reply) => void,
    slot: Slot = toSlot(0),
  ) {
    this.spec = spec;
    this.args = args;
    this.complete = complete;
    this.slot = slot;
  }

  returnToSender(): void {
    this.complete();
  }
}
