import { coverageProbe, databaseOf, isInRange } from "../../../base/index.ts";
import { abortCommand, bulk, errorReply, OK, type Reply } from "../../commands/index.ts";
import { libraryUpdateTo } from "../../scripting/index.ts";
import type { ShardFeature } from "../feature.ts";
import {
  REASSIGNMENT_CODEC,
  type Reassignment,
  SHARD_DESCRIPTION_CODEC,
  type ShardDescription,
} from "../moves/recovery-format.ts";
import type { Seal } from "../moves/seal.ts";
import type { CommandState } from "../running/command-state.ts";
import { highestCoordinatorId } from "../two-phase/coordinator-ids.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { compareBatchIds } from "../two-phase/wire.ts";

const CHANGED = errorReply("CONFLICT", "the shard has changed since it was described");

/** A shard's side of the repair that follows a lost quorum (docs/inside/recovery.md). */
export class RecoveryFeature implements ShardFeature<"describe" | "reassign"> {
  readonly #state: CommandState;
  readonly #seal: Seal;

  constructor(state: CommandState, seal: Seal) {
    this.#state = state;
    this.#seal = seal;
  }

  readonly operations: ShardFeature<"describe" | "reassign">["operations"] = {
    describe: ({ args }) => bulk(SHARD_DESCRIPTION_CODEC.encode(this.describe(args[0]?.[0] === 1))),
    reassign: ({ args }) => withDecoded(REASSIGNMENT_CODEC, args[0] as Uint8Array, (one) => this.reassign(one)),
  };

  describe(withLibraries: boolean): ShardDescription {
    const { ownership, participant } = this.#state;
    const { current } = this.#state.libraries;
    const { finished, applied, otherCommits, lockingBatch } = participant;
    const changes = lockingBatch?.prepared?.changes;
    const prepared = lockingBatch &&
      changes && {
        id: lockingBatch.id,
        releases: changes.release !== undefined,
        acquires: changes.acquisition?.slots ?? [],
      };
    const libraryFields = {
      libraryVersion: current.version,
      libraries: withLibraries ? libraryUpdateTo(current) : undefined,
    };
    const slotFields = { slots: ownership.report, released: ownership.released };
    const highestValueId = highestCoordinatorId(this.#state.keyspace);
    return { finished, applied, otherCommits, prepared, highestValueId, ...slotFields, ...libraryFields };
  }

  reassign({ finished, version, owned, libraries }: Reassignment): Reply {
    const { context, counts, ownership, participant } = this.#state;
    const isUnchanged = compareBatchIds(finished, participant.finished) === 0 && version === ownership.report.version;
    if (!isUnchanged || participant.lockingBatch !== undefined) return CHANGED;
    if (!this.emptyGcItemsOutside(owned)) abortCommand();
    coverageProbe("recovery: slots reassigned");
    ownership.reassign(owned);
    if (libraries !== undefined) this.#state.libraries.update(libraries);
    // A shard that has slots again must be unsealed, because a sealed shard would reject their cleanups.
    const { mapVersion, isSealed } = this.#seal.state;
    if (isSealed && owned.length > 0) this.#seal.set({ mapVersion: mapVersion + 1, isSealed: false });
    counts.recount();
    context.history?.recordUnknownDeletions();
    return OK;
  }

  /**
   * Empties the garbage collection items of the slots that the shard loses. The cleanup deletes all pages of those
   * slots, so the garbage collector must not look for them. Returns false, without effect, on a cache miss.
   */
  emptyGcItemsOutside(owned: Reassignment["owned"]): boolean {
    const { context } = this.#state;
    const items = context.pages.garbage.items().filter(({ slot }) => !owned.some((range) => isInRange(range, slot)));
    if (context.missingRows.length > 0) return false;
    for (const { slot, number } of items) context.pages.garbage.emptyItem(databaseOf(slot), number);
    return true;
  }
}
