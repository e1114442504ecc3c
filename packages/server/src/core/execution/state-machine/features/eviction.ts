import { coverageProbe, type Slot } from "../../../base/index.ts";
import type { RowMetadata } from "../../../storage/store/index.ts";
import { abortCommand, EVICTS, integer, type Reply } from "../../commands/index.ts";
import { Candidates } from "../eviction/candidates.ts";
import { decodeEvictionCondition, type EvictionCondition } from "../eviction/format.ts";
import { KeyEvictor } from "../eviction/key-evictor.ts";
import { EVICTION_SAMPLE_KEYS, Sampler } from "../eviction/sampler.ts";
import { WriteTimes } from "../eviction/write-times.ts";
import type { JobReplica, JobServices, LeaderJob, ShardFeature } from "../feature.ts";
import { isTtl } from "../rows/placeholder-expiry.ts";
import type { CommandState } from "../running/command-state.ts";

const [KEPT, DELETED] = [integer(0), integer(1)];

/**
 * Evicts keys when the data exceeds `max-data-size` (docs/inside/eviction.md). The leader chooses the keys from what
 * only it knows. Applying an eviction depends on the replicated state alone, and not on the settings.
 */
export class EvictionFeature implements ShardFeature<"evictKey"> {
  readonly state: CommandState;
  readonly #writeTimes: WriteTimes;
  readonly #sampleKeys: number;

  constructor(state: CommandState, sampleKeys: number = EVICTION_SAMPLE_KEYS) {
    this.state = state;
    this.#writeTimes = new WriteTimes(state.applied);
    this.#sampleKeys = sampleKeys;
  }

  /** The operation's slot names the physical database. */
  readonly operations: ShardFeature<"evictKey">["operations"] = {
    evictKey: ({ slot, args }) =>
      this.evict(slot, args[0] as Uint8Array, decodeEvictionCondition(args[1] as Uint8Array)),
  };

  beginEntry(logTimeMs: number): void {
    this.#writeTimes.beginEntry(logTimeMs);
  }

  evict(slot: Slot, key: Uint8Array, condition: EvictionCondition): Reply {
    const { context, statistics, size } = this.state;
    // A database whose expiry is suspended is the target of a migration, and must stay equal to its source.
    if (!this.owns(slot) || this.isLocked(slot, key) || context.isExpirySuspended(slot)) {
      coverageProbe("eviction: key is unavailable");
      return KEPT;
    }
    const row = context.metadataToDelete(slot, key);
    if (row === undefined) abortCommand();
    if (row === null || !this.meets(row, condition)) {
      coverageProbe("eviction: key has changed");
      return KEPT;
    }
    const run = (): Reply => {
      // A key that has expired is reported and counted as expired.
      if (context.delete(slot, key) && context.notifier.isProposer) statistics.evicted += 1;
      size.onEvicted();
      return DELETED;
    };
    return context.notifier.runOperation(context, { run, events: EVICTS }, slot);
  }

  owns(slot: Slot): boolean {
    return !this.state.ownership.excludes(slot);
  }

  isLocked(slot: Slot, key: Uint8Array): boolean {
    return this.state.participant.lockingBatch?.blocksKey(slot, key) === true;
  }

  meets(row: RowMetadata, { version, needsTtl }: EvictionCondition): boolean {
    return row.version === version && (!needsTtl || isTtl(row.expiresAtMs));
  }

  leaderJobs(node: JobServices, replica: JobReplica): readonly LeaderJob[] {
    const { eviction } = node;
    if (eviction === undefined) return [];
    const { keyspace, counts, context } = this.state;
    let evictor: KeyEvictor | undefined;
    const stop = (): void => {
      evictor?.stop();
      evictor = undefined;
    };
    const tick = (nowMs: number): void => {
      context.accesses = eviction.accesses;
      const policy = replica.leads ? eviction.policy : undefined;
      // The time is 0 until the node has compared its clock with the others.
      if (policy === undefined || node.clock.timeMs() === 0) return stop();
      if (evictor?.policy !== policy) stop();
      if (evictor === undefined) {
        const source = { node, keyspace, candidates: new Candidates(policy, this.state, this.#writeTimes, eviction) };
        evictor = new KeyEvictor(source, new Sampler(source, counts, this.#sampleKeys), eviction, replica);
      }
      evictor.tick(nowMs);
    };
    return [{ tick, leadershipLost: stop }];
  }
}
