import { twoPhaseCommitWorkOf } from "../../../base/index.ts";
import { ABORTED, bulk, type Reply } from "../../commands/index.ts";
import type { ShardKeyHistory } from "../keyspace/key-history.ts";
import type { CommandState } from "../running/command-state.ts";
import { haveVersions } from "./read-set.ts";
import { VALIDATION_REPLY_CODEC, type Validation } from "./validation-format.ts";
import { compareBatchIds } from "./wire.ts";

/**
 * Validates a shard's part of a cross-shard batch that only reads. It checks what a `prepare` checks, but takes no locks,
 * and runs as a linearizable read. The caller must have called `context.setClock` and `context.begin`.
 */
export class ValidationRun {
  readonly #state: CommandState;
  readonly #history: ShardKeyHistory;

  constructor(state: CommandState, history: ShardKeyHistory) {
    this.#state = state;
    this.#history = history;
  }

  run(validation: Validation): Reply | typeof ABORTED {
    const { applied, context, texts } = this.#state;
    context.meter.add(twoPhaseCommitWorkOf(validation.reads.length));
    const isUnchanged = this.isUnchanged(validation);
    if (isUnchanged === undefined) return ABORTED;
    return bulk(
      VALIDATION_REPLY_CODEC.encode({
        isCurrent: isUnchanged && !this.hasExpired(validation) && !this.hasLocks() && !this.isSuperseded(validation),
        hasScripts: validation.scripts.every((sha) => texts.get(sha) !== undefined),
        logTimeMs: applied.logTimeMs,
        nextVersion: applied.nextVersion,
        absentSince: this.absentSince(validation),
      }),
    );
  }

  isUnchanged({ reads }: Validation): boolean | undefined {
    return haveVersions(this.#state, reads);
  }

  hasExpired({ validUntilMs }: Validation): boolean {
    return this.#state.context.nowMs >= validUntilMs;
  }

  /** The clients of a prepared batch may have their replies before this shard has its rows. */
  hasLocks(): boolean {
    return this.#state.participant.lockingBatch !== undefined;
  }

  /**
   * Whether a later coordinator has reached this shard. It does so before it changes the function libraries or the
   * suspension of expiry, of which the sender has copies without versions.
   */
  isSuperseded({ batch }: Validation): boolean {
    return compareBatchIds(batch, this.#state.participant.finished) <= 0;
  }

  absentSince({ reads }: Validation): number {
    const { databases } = this.#state;
    let since = 0;
    for (const { slot, key, version } of reads)
      if (version === 0) since = Math.max(since, this.#history.lastRemovalOf(databases.physicalSlotOf(slot), key) + 1);
    return since;
  }
}
