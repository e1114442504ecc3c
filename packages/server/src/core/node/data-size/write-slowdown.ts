import { encodedBytesOf, type Slot, TICK_MS } from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import { type CommandSpec, mayGrowData } from "../../execution/commands/index.ts";

/** What the clients of one node may write together while they are slowed. Eviction is much faster. */
export const SLOW_BYTES_PER_SECOND: number = 512 * 1024;
/** Evicting a key is work however small the key is. */
const COMMAND_BYTES = 256;

interface Writer {
  credit: number;
  /** The cost of the command that waits, or 0. */
  needs: number;
  /** The slot of that command, and for how long it has waited. */
  slot: Slot | undefined;
  waitedMs: number;
  isIdle: boolean;
}

/**
 * Holds back the commands that add data while eviction is behind. They wait before they are routed, where no timeout
 * runs. The writers get equal shares of a small rate (deficit round robin), so a job's lock is still renewed while a
 * bulk load waits.
 */
export class WriteSlowdown {
  isActive = false;
  /** While the slowdown is active, this lowers the rate to 0. */
  isPaused = false;
  /** How often a command has had to wait. */
  delays = 0;
  readonly #writers: Map<ScheduledWork, Writer> = new Map();

  /** Returns false if the command must wait. The client is then resumed when it should try again. */
  admits(client: ScheduledWork, spec: CommandSpec, args: readonly Uint8Array[], slot?: Slot): boolean {
    if (!this.isActive || !mayGrowData(spec)) return true;
    const writer = this.#writers.get(client) ?? { credit: 0, needs: 0, slot, waitedMs: 0, isIdle: false };
    this.#writers.set(client, writer);
    const cost = COMMAND_BYTES + encodedBytesOf(args);
    const isAdmitted = !this.isPaused && writer.credit >= cost;
    if (isAdmitted) writer.credit -= cost;
    else if (writer.needs === 0) this.delays += 1;
    writer.needs = isAdmitted ? 0 : cost;
    writer.slot = slot;
    if (isAdmitted) writer.waitedMs = 0;
    writer.isIdle = false;
    return isAdmitted;
  }

  /** The slots of the commands that have been held back for at least `ms`. */
  slotsWaitingFor(ms: number): Slot[] {
    return [...this.#writers.values()].flatMap(({ slot, waitedMs }) => (waitedMs >= ms ? (slot ?? []) : []));
  }

  tick(): void {
    for (const writer of this.#writers.values()) writer.waitedMs = writer.needs === 0 ? 0 : writer.waitedMs + TICK_MS;
    if (this.isPaused || this.#writers.size === 0) return;
    const share = (SLOW_BYTES_PER_SECOND * TICK_MS) / 1_000 / this.#writers.size;
    for (const [client, writer] of this.#writers) {
      if (writer.isIdle) this.#writers.delete(client);
      writer.credit = Math.min(writer.credit, writer.needs) + share;
      writer.isIdle = writer.needs === 0;
    }
    this.#resumeWriters();
  }

  runIteration(): void {
    if (this.isActive || this.#writers.size === 0) return;
    this.#resumeWriters();
    this.#writers.clear();
  }

  #resumeWriters(): void {
    for (const [client, writer] of this.#writers) {
      if (writer.needs === 0 || (this.isActive && writer.credit < writer.needs)) continue;
      writer.needs = 0;
      client.runTimeSlice(Number.POSITIVE_INFINITY);
    }
  }
}
