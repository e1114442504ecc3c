import { type GroupId, type Index, META_GROUP } from "sherd/core/base";
import { BOOTSTRAP } from "sherd/core/raft";
import type { Coverage } from "../world/index.ts";
import type { Retry } from "./session-table.ts";

interface Restarted {
  /** The state up to this index was loaded from the store, not applied by this process. */
  readonly loaded: Index;
  leads: boolean;
  snapshotsSent: number;
}

/**
 * Counts how often shard state that a node loaded at startup affects a result. A follower's state is compared with that
 * of other replicas only where entries touch it. A leader's state also serves reads and retries, expires keys, and is
 * copied by snapshots.
 */
export class RebuiltState {
  readonly #coverage: Coverage;
  readonly #restarted: Map<GroupId, Restarted> = new Map();

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  opened(group: GroupId, loaded: Index): void {
    if (group === META_GROUP || loaded <= BOOTSTRAP.index) this.#restarted.delete(group);
    else this.#restarted.set(group, { loaded, leads: false, snapshotsSent: 0 });
  }

  /** A snapshot replaces the loaded state. */
  replaced(group: GroupId): void {
    this.#restarted.delete(group);
  }

  roleChanged(group: GroupId, leads: boolean): void {
    const replica = this.#restarted.get(group);
    if (replica === undefined) return;
    replica.leads = leads;
    if (leads) this.#coverage.count("restarted replica: leads");
  }

  committed(group: GroupId, retries: readonly Retry[]): void {
    const replica = this.#restarted.get(group);
    if (replica?.leads !== true) return;
    for (const { firstIndex } of retries) {
      if (firstIndex <= replica.loaded) this.#coverage.count("restarted replica: answers a retry with a loaded reply");
    }
  }

  /** `count` is the total since the replica was opened. */
  sentSnapshots(group: GroupId, count: number): void {
    const replica = this.#restarted.get(group);
    if (replica === undefined || count === replica.snapshotsSent) return;
    this.#coverage.count("restarted replica: sends a snapshot", count - replica.snapshotsSent);
    replica.snapshotsSent = count;
  }
}
