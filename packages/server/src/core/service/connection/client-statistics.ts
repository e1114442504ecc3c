import { REPLY_BYTES_MAX } from "../../base/index.ts";
import { COMMAND_LIMITS, limitsWithShare, memoryShareOf } from "../../execution/state-machine/index.ts";
import type { ClientBuffers, ClientStatisticsSource } from "../admin/index.ts";
import type { Counts } from "../statistics/index.ts";
import type { ClientReaper } from "./client-reaper.ts";
import { infoLimits } from "./info-limits.ts";
import type { SharedState } from "./state/index.ts";

/** The client statistics that INFO and MEMORY report. They are computed on demand. */
export class ClientStatisticsView implements ClientStatisticsSource {
  readonly limits: Readonly<Record<string, number>>;
  readonly #shared: SharedState;
  readonly #reaper: ClientReaper;

  constructor(shared: SharedState, reaper: ClientReaper) {
    this.#shared = shared;
    this.#reaper = reaper;
    const { fetchedBytes, inputBytes, outputBytes } = shared.budget;
    this.limits = {
      ...infoLimits,
      limit_command_values_bytes: limitsWithShare(COMMAND_LIMITS, memoryShareOf(shared.budget)).valuesBytesMax,
      limit_reply_bytes: Math.min(REPLY_BYTES_MAX, shared.replyMemory.limits.readBytesMax),
      limit_large_replies_bytes: shared.replyMemory.limits.memoryBytesMax,
      limit_fetched_bytes: fetchedBytes,
      limit_unfinished_input_bytes: inputBytes,
      limit_input_backlogs_bytes: inputBytes,
      limit_unread_replies_bytes: outputBytes,
    };
  }

  get connected(): number {
    return this.#shared.size;
  }

  get blocked(): number {
    let blocked = 0;
    for (const { blockedBy } of this.#shared.all) if (blockedBy !== undefined) blocked += 1;
    return blocked;
  }

  get monitors(): number {
    return this.#shared.monitors.size;
  }

  get unfinishedInputBytes(): number {
    return this.#shared.input.reservedBytes;
  }

  get backlogBytes(): number {
    return this.#shared.backlogs.bytes;
  }

  get unreadReplyBytes(): number {
    return this.#reaper.unreadBytes;
  }

  get commandsPerSecond(): number {
    return this.#reaper.rates.commandsPerSecond;
  }

  get inputBytesPerSecond(): number {
    return this.#reaper.rates.inputBytesPerSecond;
  }

  get outputBytesPerSecond(): number {
    return this.#reaper.rates.outputBytesPerSecond;
  }

  get memoryPeakBytes(): number {
    return this.#reaper.rates.memoryPeakBytes;
  }

  get counts(): Counts {
    const { accepted, rejected, commands, inputBytes, outputBytes, node } = this.#shared;
    const { closedIdle, closedSlow, closedUnread } = this.#reaper;
    const { hits, misses, expired, evicted } = node.inspect().keyspace;
    return {
      accepted,
      rejected,
      commands,
      inputBytes,
      outputBytes,
      closedIdle,
      closedSlow,
      closedUnread,
      closedStalled: this.#reaper.stalled.closed,
      keyspaceHits: hits,
      keyspaceMisses: misses,
      expiredKeys: expired,
      evictedKeys: evicted,
    };
  }

  buffers(): ClientBuffers {
    let [largestInputBytes, largestOutputBytes, totalBytes] = [0, 0, 0];
    for (const { usage, socket } of this.#shared.all) {
      const outputBytes = usage.outputBytes + usage.waitingBytes + socket.pendingBytes;
      largestInputBytes = Math.max(largestInputBytes, usage.bufferedBytes);
      largestOutputBytes = Math.max(largestOutputBytes, outputBytes);
      totalBytes += usage.bufferedBytes + usage.spareBytes + usage.transactionBytes;
      totalBytes += usage.outputCapacityBytes + usage.waitingBytes + socket.pendingBytes;
    }
    return { largestInputBytes, largestOutputBytes, totalBytes };
  }
}
