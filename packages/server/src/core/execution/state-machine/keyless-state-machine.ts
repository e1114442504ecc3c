import { InvariantViolation, type Level, NO_DATABASES } from "../../base/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { Keyspace, RowToFetch } from "../../storage/store/index.ts";
import type { CommandSpec, Reply } from "../commands/index.ts";
import { AppliedState } from "./applied.ts";
import type { ENTRY_APPLIED } from "./apply-result.ts";
import type { LeaderJob } from "./feature.ts";
import type { KeyspaceView, ReplySink, StateMachine, StateReader } from "./types.ts";

const NO_KEYS: KeyspaceView = {
  keys: 0,
  expiringKeys: 0,
  hashesWithTtls: 0,
  suspended: NO_DATABASES,
  keysInSlot: () => 0,
  storedKeysBySlot: () => undefined,
  database: () => ({ keys: 0, expiring: 0, number: 0 }),
  slotOfKey() {
    throw new InvariantViolation("a state without keys is not asked for one");
  },
  lengthOf: () => 0,
};

/**
 * The base of state machines without keys, such as that of the meta group. Their whole state is in system rows, so it
 * is always in memory.
 */
export abstract class KeylessStateMachine implements StateMachine {
  readonly applied: AppliedState;
  abstract readonly level: Level;
  readonly keyspace: KeyspaceView = NO_KEYS;
  readonly hasRows = false;
  readonly reads: StateReader = {
    run: (spec) => this.read(spec),
    missingRows: [],
    wasPreempted: false,
    isBlockedByLock: false,
    awaitsLogTime: false,
    completeRead: () => undefined,
    changedSince: () => false,
  };

  constructor(keyspace: Keyspace) {
    this.applied = AppliedState.read((name) => keyspace.system(name));
  }

  protected abstract read(spec: CommandSpec): Reply;
  abstract apply(entry: Entry, replies: ReplySink | undefined): typeof ENTRY_APPLIED;
  abstract saveSystemRows(): void;

  rowsToPrefetch(): RowToFetch[] {
    return [];
  }

  leaderJobs(): readonly LeaderJob[] {
    return [];
  }

  provideKeyList(): void {}

  trackReadyKeys(): void {}
}
