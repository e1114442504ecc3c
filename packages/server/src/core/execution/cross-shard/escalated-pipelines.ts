import { isLoggedRead, isReadOverLimits, isWrite, keysOf, mayBeLong, slotOfKey } from "../commands/index.ts";
import { NO_PIPELINE } from "../state-machine/index.ts";
import type { BatchRequest, RequestResult, Shards } from "./types.ts";

/** An id matters only until its requests in flight have arrived. A shard remembers as many. */
const PIPELINES_MAX = 16_384;

/** A read has a pipeline id if it is logged or has joined others. A lookup is short, and needs no lower limits. */
export const isBoundedRead = ({ spec, pipelineId = NO_PIPELINE }: BatchRequest): boolean =>
  pipelineId !== NO_PIPELINE && spec.duration !== "lookup" && (isLoggedRead(spec) || !isWrite(spec));

/** A write whose keys are all in one shard has probably only joined others, and can run there if it is long. */
export function isBoundedWrite({ spec, slot, args, pipelineId = NO_PIPELINE }: BatchRequest, shards: Shards): boolean {
  if (pipelineId === NO_PIPELINE || !isWrite(spec) || isLoggedRead(spec) || !mayBeLong(spec, args)) return false;
  const home = shards.shardOf(slot);
  return keysOf(spec, args).every((key) => shards.shardOf(slotOfKey(key)) === home);
}

/**
 * The pipelines in which the coordinator has escalated a logged read or a bounded write. It escalates their later logged
 * requests too, so that the request can be repeated before them.
 *
 * Unlike a shard, it keeps the ids only in memory. If the next coordinator runs a later write, the client's node sees
 * that write's reply, and fails the request instead of repeating it.
 */
export class EscalatedPipelines {
  /** Oldest first. */
  readonly #ids: Set<number> = new Set();

  has(pipelineId: number): boolean {
    return this.#ids.has(pipelineId);
  }

  /** Call this with the results of a batch that has taken effect. */
  record(requests: readonly BatchRequest[], results: readonly RequestResult[]): void {
    for (const [at, request] of requests.entries()) {
      if (!endsPipeline(request, results[at] as RequestResult)) continue;
      if (this.#ids.size >= PIPELINES_MAX) this.#ids.delete(this.#ids.values().next().value as number);
      this.#ids.add(request.pipelineId as number);
    }
  }
}

export const endsPipeline = ({ spec }: BatchRequest, { reply }: RequestResult): boolean =>
  isWrite(spec) && isReadOverLimits(reply);
