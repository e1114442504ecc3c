import { coverageProbe, type GroupId } from "../../base/index.ts";
import { type CrossShardBatch, splitByShard } from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  VALIDATE,
  VALIDATION_CODEC,
  VALIDATION_REPLY_CODEC,
} from "../../execution/state-machine/index.ts";
import type { Participants, ShardMessage } from "./participants.ts";
import type { QueuedRequest } from "./request-queue.ts";
import type { Task } from "./tasks.ts";

/** A batch with more keys is logged, because a shard validates its part without interruption. */
const VALIDATED_KEYS_MAX = 16_384;
/** The first round may only bring the versions that the second one needs for its absent keys. */
const ROUNDS_MAX = 2;

/** `needsLog` means that a shard has yet to store a script, and `failed` that a shard has not answered. */
type Verdict = "validated" | "conflict" | "needsLog" | "failed";

/** What a validation needs of its attempt. */
interface Attempt {
  readonly batch: CrossShardBatch;
  sendAll(messages: readonly ShardMessage[]): Task<(Uint8Array | undefined)[]>;
  noteLogTime(group: GroupId, logTimeMs: number): void;
}

/**
 * Ends a batch of reads without locks or log entries, by optimistic validation. The batch takes effect at the moment at
 * which the validation is sent. Every cached row was written before that moment, and a linearizable read finds its
 * version unchanged afterwards. An absent key has no version, so its shard must not have removed it since a version that it
 * has reported before that moment.
 */
export class ReadValidator {
  readonly #shards: Participants;
  /** The version in each shard's latest reply. */
  readonly #reportedVersions: Map<GroupId, number> = new Map();

  constructor(shards: Participants) {
    this.#shards = shards;
  }

  /** Whether the requests are reads. A session must store the reply of a numbered request, so that all its copies agree. */
  accepts(requests: readonly QueuedRequest[]): boolean {
    return requests.every(({ spec, request }) => !spec.flags.includes("write") && request.sessionHeader === undefined);
  }

  /** Whether the complete batch has left nothing to store or to send. The caller checks that it holds no locks. */
  mayValidate(batch: CrossShardBatch): boolean {
    const { rows, results } = batch;
    if (rows.written.size + rows.values.size > 0 || rows.used.length > VALIDATED_KEYS_MAX) return false;
    return results.every(({ effects, events, isFinal }) => isFinal && effects.length + (events?.length ?? 0) === 0);
  }

  /** Only a `prepare` raises log time, without which a key that has expired for the batch could appear again. */
  needsLogTime({ results }: CrossShardBatch): boolean {
    return results.some(({ hasSeenExpiry }) => hasSeenExpiry === true);
  }

  *validate(id: BatchId, attempt: Attempt): Task<Verdict> {
    // The replies to the previous batch's `finish` bring the versions of the rows that it has written.
    if (!(yield* this.#shards.awaitFinishes())) return "failed";
    const messages = this.#messagesOf(id, attempt.batch);
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const encoded = yield* attempt.sendAll(messages);
      let [isCurrent, hasScripts, isAbsenceProven] = [true, true, true];
      for (const [at, { group }] of messages.entries()) {
        const bytes = encoded[at];
        if (bytes === undefined) return "failed";
        const reply = VALIDATION_REPLY_CODEC.decode(bytes);
        attempt.noteLogTime(group, reply.logTimeMs);
        isCurrent &&= reply.isCurrent;
        hasScripts &&= reply.hasScripts;
        isAbsenceProven &&= reply.absentSince <= (this.#reportedVersions.get(group) ?? 0);
        this.#reportedVersions.set(group, reply.nextVersion);
      }
      if (!isCurrent) break;
      if (!hasScripts) return "needsLog";
      if (isAbsenceProven) return "validated";
    }
    coverageProbe("coordinator: batch of reads fails its validation");
    return "conflict";
  }

  #messagesOf(id: BatchId, batch: CrossShardBatch): ShardMessage[] {
    const shards = this.#shards;
    const { requests, validUntilMs } = batch;
    const parts = splitByShard({ shards }, batch);
    // Even a request that has read no key needs a shard's word that this node has no successor.
    const groups = new Set([...parts.keys(), ...requests.map(({ slot }) => shards.shardOf(slot))]);
    return Array.from(groups, (group) => {
      const { reads = [], assumedScripts = [], changes } = parts.get(group) ?? {};
      const scripts = [...new Set([...assumedScripts, ...(changes?.scripts ?? []).map(({ sha }) => sha)])];
      return { group, spec: VALIDATE, args: [VALIDATION_CODEC.encode({ batch: id, validUntilMs, reads, scripts })] };
    });
  }
}
