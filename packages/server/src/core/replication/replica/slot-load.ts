import { hasMultiSlotFlag, SLOT_COUNT, type Slot, type SlotRange } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { isClientCommand, type SlotLoadReport } from "../../execution/state-machine/index.ts";
import { CommandCounter, type CountedRequest } from "./command-counter.ts";
import { type HotKey, HotKeys } from "./hot-keys.ts";
import { SlotCounters, type SlotCounts } from "./slot-counters.ts";

/** Recent commands lose half their weight in this time. */
const HALF_LIFE_MS = 15_000;
const DECAY_INTERVAL_MS = 5_000;
/** Commands are counted per key for this long after each call of `hotKeys`. */
const HOT_KEYS_MS = 15_000;

/**
 * Counts the clients' commands that this node has run as the leader of a shard, and those that the coordinator has
 * reported for its slots. The counts are not replicated, so they begin again at a new leader.
 */
export class SlotLoad {
  /** The requests with keys in several slots. With more shards, they could cross shards. */
  multiSlotRequests = 0;
  readonly #counters: SlotCounters = new SlotCounters();
  readonly #commands: CommandCounter = new CommandCounter({
    addCommand: (slot, bytes, args) => {
      this.#counters.addRequest(slot, bytes);
      this.countKey(slot, args);
    },
    addReply: (slot, bytes) => this.#counters.addReply(slot, bytes),
  });
  /**
   * The time over which commands were counted, as of the last decay. It is the divisor of `commandsPerSecond`, so it
   * decays by the same factor as the counts.
   */
  #spanMs = 0;
  #decayedAtMs: number | undefined;
  #hotKeys: HotKeys | undefined = undefined;
  #hotKeysUntilMs = 0;

  countRequest(request: CountedRequest, args: readonly Uint8Array[]): void {
    const { spec, slot } = request;
    // WATCH has the flag even with one key.
    if (hasMultiSlotFlag(slot) && isClientCommand(spec.opcode) && spec.name !== "watch") this.multiSlotRequests += 1;
    this.#commands.countRequest(request, args);
  }

  countReply(request: CountedRequest, reply: Reply): void {
    this.#commands.countReply(request, reply);
  }

  /** Counts a command only for the hot keys. */
  countKey(slot: Slot, args: readonly Uint8Array[]): void {
    this.#hotKeys?.count(slot, args);
  }

  addReports(reports: readonly SlotLoadReport[]): void {
    for (const report of reports) this.#counters.add(report.slot, report);
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#hotKeysUntilMs) this.#hotKeys = undefined;
    this.#decayedAtMs ??= nowMs;
    const elapsedMs = nowMs - this.#decayedAtMs;
    if (elapsedMs < DECAY_INTERVAL_MS) return;
    const factor = 0.5 ** (DECAY_INTERVAL_MS / HALF_LIFE_MS);
    this.#counters.decay(factor);
    this.#spanMs = (this.#spanMs + elapsedMs) * factor;
    this.#decayedAtMs = nowMs;
  }

  countsOf(slot: number): SlotCounts {
    return this.#counters.countsOf(slot);
  }

  /** Returns the keys with the most commands. Counting begins with the first call, which therefore returns none. */
  hotKeys(count: number, nowMs: number): HotKey[] {
    this.#hotKeys ??= new HotKeys(nowMs);
    this.#hotKeysUntilMs = nowMs + HOT_KEYS_MS;
    return this.#hotKeys.top(count, nowMs);
  }

  /** Sums the commands since the start of the process over consecutive ranges of slots. */
  commandsByRange(slotsPerRange: number): number[] {
    const sums = new Array<number>(SLOT_COUNT / slotsPerRange).fill(0);
    for (let slot = 0; slot < SLOT_COUNT; slot += 1) {
      (sums[Math.floor(slot / slotsPerRange)] as number) += this.#counters.commandsOf(slot);
    }
    return sums;
  }

  /** An exponentially weighted average, in which the last half minute counts most. */
  commandsPerSecond({ from, to }: SlotRange, nowMs: number): number {
    let recent = 0;
    for (let slot = from; slot <= to; slot += 1) recent += this.#counters.recentCommandsOf(slot);
    return (1_000 * recent) / Math.max(1_000, this.#spanMs + nowMs - (this.#decayedAtMs ?? nowMs));
  }
}
