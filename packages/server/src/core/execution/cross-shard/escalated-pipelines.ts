import { isLoggedRead, isReadOverLimits, isWrite } from "../commands/index.ts";
import { NO_PIPELINE } from "../state-machine/index.ts";
import type { BatchRequest, RequestResult } from "./types.ts";

/** An id matters only until its requests in flight have arrived. A shard remembers as many. */
const PIPELINES_MAX = 16_384;

/** A read has a pipeline id if it is logged or has joined others. A lookup is short, and needs no lower limits. */
export const isBoundedRead = ({ spec, pipelineId = NO_PIPELINE }: BatchRequest): boolean =>
  pipelineId !== NO_PIPELINE && spec.duration !== "lookup" && (isLoggedRead(spec) || !isWrite(spec));

/**
 * The pipelines in which the coordinator has escalated a logged read. It escalates their later logged requests too, so
 * that the read can be repeated before them.
 *
 * Unlike a shard, it keeps the ids only in memory. If the next coordinator runs a later write, the client's node sees
 * that write's reply, and fails the read instead of repeating it.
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
  isLoggedRead(spec) && isReadOverLimits(reply);
