import { hasMultiSlotFlag, SLOT_COUNT, type Slot, type SlotRange } from "../../base/index.ts";
import { bulkLength, type CommandSpec, type Reply, replyBytes } from "../../execution/commands/index.ts";
import { isClientCommand } from "../../execution/state-machine/index.ts";
import { type HotKey, HotKeys } from "./hot-keys.ts";
import { SlotCounters, type SlotCounts } from "./slot-counters.ts";

/** The approximate overhead of a string in RESP. It also serves as the size of a short reply such as OK. */
const FRAMING_BYTES = 6;
/** Recent commands lose half their weight in this time. */
const HALF_LIFE_MS = 15_000;
const DECAY_INTERVAL_MS = 5_000;
/** Commands are counted per key for this long after each call of `hotKeys`. */
const HOT_KEYS_MS = 15_000;

interface Request {
  readonly spec: Pick<CommandSpec, "name" | "opcode">;
  readonly slot: Slot;
}

/**
 * Counts the clients' commands that this node has run as the leader of a shard, by the slot of their first key. The
 * counts are not replicated, so they begin again at a new leader.
 */
export class SlotLoad {
  /** The requests with keys in several slots. With more shards, they could cross shards. */
  multiSlotRequests = 0;
  readonly #counters: SlotCounters = new SlotCounters();
  /**
   * The time over which commands were counted, as of the last decay. It is the divisor of `commandsPerSecond`, so it
   * decays by the same factor as the counts.
   */
  #spanMs = 0;
  #decayedAtMs: number | undefined;
  #hotKeys: HotKeys | undefined = undefined;
  #hotKeysUntilMs = 0;

  countRequest({ spec, slot }: Request, args: readonly Uint8Array[]): void {
    if (!isClientCommand(spec.opcode)) return;
    let bytes = spec.name.length + FRAMING_BYTES * (args.length + 2);
    for (let i = 0; i < args.length; i += 1) bytes += (args[i] as Uint8Array).length;
    this.#counters.addRequest(slot, bytes);
    // WATCH has the flag even with one key.
    if (hasMultiSlotFlag(slot) && spec.name !== "watch") this.multiSlotRequests += 1;
    // The arguments of EXEC are encoded commands, not keys.
    if (this.#hotKeys !== undefined && spec.name !== "exec") this.#hotKeys.count(slot, args);
  }

  countReply({ spec, slot }: Request, reply: Reply): void {
    if (!isClientCommand(spec.opcode)) return;
    const { type } = reply;
    let bytes = FRAMING_BYTES;
    if (type === "bulk") bytes += bulkLength(reply);
    else if (type !== "simple" && type !== "integer" && type !== "nil") bytes = replyBytes(reply);
    this.#counters.addReply(slot, bytes);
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
