import type { ClientBuffers, ClientFigures } from "../admin/index.ts";
import type { Counts } from "../statistics/index.ts";
import { shownLimits } from "./shown-limits.ts";
import type { Shared } from "./state/index.ts";
import type { Upkeep } from "./upkeep.ts";

/** The client statistics that INFO and MEMORY report. They are computed on demand. */
export class Figures implements ClientFigures {
  readonly limits: Readonly<Record<string, number>>;
  readonly #shared: Shared;
  readonly #upkeep: Upkeep;

  constructor(shared: Shared, upkeep: Upkeep) {
    this.#shared = shared;
    this.#upkeep = upkeep;
    this.limits = { ...shownLimits, limit_input_backlogs_bytes: shared.backlogs.bytesMax };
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
    return this.#shared.input.takenBytes;
  }

  get backlogBytes(): number {
    return this.#shared.backlogs.bytes;
  }

  get unreadReplyBytes(): number {
    return this.#upkeep.unreadBytes;
  }

  get commandsPerSecond(): number {
    return this.#upkeep.rates.commandsPerSecond;
  }

  get inputBytesPerSecond(): number {
    return this.#upkeep.rates.inputBytesPerSecond;
  }

  get outputBytesPerSecond(): number {
    return this.#upkeep.rates.outputBytesPerSecond;
  }

  get memoryPeakBytes(): number {
    return this.#upkeep.rates.memoryPeakBytes;
  }

  get counts(): Counts {
    const { accepted, rejected, commands, inputBytes, outputBytes, node } = this.#shared;
    const { closedIdle, closedSlow, closedUnread } = this.#upkeep;
    const { hits, misses, expired } = node.inspect().keyspace;
    return {
      accepted,
      rejected,
      commands,
      inputBytes,
      outputBytes,
      closedIdle,
      closedSlow,
      closedUnread,
      closedStalled: this.#upkeep.stalled.closed,
      keyspaceHits: hits,
      keyspaceMisses: misses,
      expiredKeys: expired,
    };
  }

  buffers(): ClientBuffers {
    let [largestInputBytes, largestOutputBytes, totalBytes] = [0, 0, 0];
    for (const { load, socket } of this.#shared.all) {
      const outputBytes = load.outputBytes + load.waitingBytes + socket.pendingBytes;
      largestInputBytes = Math.max(largestInputBytes, load.bufferedBytes);
      largestOutputBytes = Math.max(largestOutputBytes, outputBytes);
      totalBytes += load.bufferedBytes + load.spareBytes + load.transactionBytes;
      totalBytes += load.outputCapacityBytes + load.waitingBytes + socket.pendingBytes;
    }
    return { largestInputBytes, largestOutputBytes, totalBytes };
  }
}
