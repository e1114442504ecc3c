import { keySlot } from "@sherd/client/protocol";
import { databaseOf, hashSlotOf, KEY_BYTES_MAX, latin1, type Slot } from "../../base/index.ts";

/** Rates are measured over the current window and the previous one. */
const WINDOW_MS = 5_000;
/** When a window has this many keys, it forgets all but the most frequent quarter. */
const KEYS_MAX = 2_048;
/** Longer keys are counted by their first bytes. */
const KEY_BYTES_KEPT = 256;
/** The first key of every command is among this many arguments. */
const ARGUMENTS_SEARCHED = 12;

export interface HotKey {
  readonly database: number;
  readonly slot: number;
  /** The bytes of the key, decoded as latin1. */
  readonly key: string;
  readonly isTruncated: boolean;
  readonly commandsPerSecond: number;
}

interface Counted {
  readonly slot: Slot;
  readonly key: string;
  readonly isTruncated: boolean;
  commands: number;
}

const mostFirst = (left: Counted, right: Counted): number => right.commands - left.commands;

/**
 * Finds the keys with the most commands, by lossy counting of a sample. The first 256 commands of a window are counted
 * exactly. Then more and more commands are skipped between two samples, and each sample also counts for the skipped
 * ones. The work therefore grows only with the square root of the load.
 */
export class HotKeys {
  #current = new Map<string, Counted>();
  #previous = new Map<string, Counted>();
  #currentSinceMs: number;
  #previousSinceMs: number;
  #samples = 0;
  #skipped = 0;
  #toSkip = 0;
  /** The state of a linear congruential generator. A fixed distance would misjudge a periodic load. */
  #jitter = 1;

  constructor(nowMs: number) {
    this.#currentSinceMs = nowMs;
    this.#previousSinceMs = nowMs;
  }

  /** Counts a command for its first key, which is the first argument that hashes to the command's slot. */
  count(slot: Slot, args: readonly Uint8Array[]): void {
    this.#skipped += 1;
    if (this.#skipped <= this.#toSkip) return;
    const weight = this.#skipped;
    this.#skipped = 0;
    this.#samples += 1;
    this.#jitter = (Math.imul(this.#jitter, 1_664_525) + 1_013_904_223) | 0;
    this.#toSkip = (this.#jitter >>> 16) % (2 * (this.#samples >> 8) + 1);
    const bytes = args
      .slice(0, ARGUMENTS_SEARCHED)
      .find((arg) => arg.length <= KEY_BYTES_MAX && keySlot(arg) === hashSlotOf(slot));
    if (bytes === undefined) return;
    const key = latin1(bytes.subarray(0, KEY_BYTES_KEPT));
    const name = `${databaseOf(slot)} ${hashSlotOf(slot)} ${key}`;
    const counted = this.#current.get(name);
    if (counted !== undefined) {
      counted.commands += weight;
      return;
    }
    if (this.#current.size >= KEYS_MAX) {
      const sorted = [...this.#current].sort(([, left], [, right]) => mostFirst(left, right));
      this.#current = new Map(sorted.slice(0, KEYS_MAX / 4));
    }
    this.#current.set(name, { slot, key, isTruncated: bytes.length > KEY_BYTES_KEPT, commands: weight });
  }

  /** Returns the keys with the highest rates. The windows advance only in this call. */
  top(count: number, nowMs: number): HotKey[] {
    if (nowMs - this.#currentSinceMs >= WINDOW_MS) {
      [this.#previous, this.#previousSinceMs] = [this.#current, this.#currentSinceMs];
      [this.#current, this.#currentSinceMs] = [new Map(), nowMs];
      this.#samples = 0;
    }
    const sums = new Map(this.#previous);
    for (const [name, counted] of this.#current) {
      sums.set(name, { ...counted, commands: counted.commands + (sums.get(name)?.commands ?? 0) });
    }
    const seconds = Math.max(1, (nowMs - this.#previousSinceMs) / 1_000);
    return [...sums.values()]
      .sort(mostFirst)
      .slice(0, count)
      .map(({ slot, key, isTruncated, commands }) => ({
        database: databaseOf(slot),
        slot: hashSlotOf(slot),
        key,
        isTruncated,
        commandsPerSecond: commands / seconds,
      }));
  }
}
