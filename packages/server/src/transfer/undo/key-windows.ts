import type { WriteTimes } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { formatNumber } from "../../terminal/output.ts";
import { type KeyName, textOf } from "../data/index.ts";
import type { KeySet } from "../driver/index.ts";
import type { PastState } from "./past-state.ts";
import type { Period } from "./write-history.ts";

/** Each state is an engine snapshot. A list needs at most one for each round of `sherd changes` that it has lines of. */
const STATES_MAX = 10_000;

/**
 * Gives each key of a list the window of its own line of `sherd changes`, so that an undo keeps the good writes before
 * and after that line. One object serves one replay.
 */
export class KeyWindows {
  readonly fromMs: number = Number.POSITIVE_INFINITY;
  readonly toMs: number = 0;
  readonly #keys: KeySet;
  readonly #times: readonly WriteTimes[];
  readonly #endsMs: number[];
  readonly #statesMax: number;
  /** The state before each window that the replay has reached, by the key's position. */
  readonly #states: (PastState | undefined)[];
  /** The keys that have been written since the newest state, before their windows. */
  readonly #stale: Set<number> = new Set();
  #areAllStale = false;

  constructor(keys: KeySet, statesMax: number = STATES_MAX) {
    this.#keys = keys;
    this.#statesMax = statesMax;
    this.#times = keys.times.filter((times) => times !== undefined);
    if (this.#times.length < keys.size)
      throw new SherdError("SHERD_CONFIG_INVALID", 'A line of --keys-from lacks "database", "after" or "time".', {
        advice: "Nothing was changed. Pass whole lines of `sherd changes`, or give one window with --from and --to.",
      });
    this.#endsMs = this.#times.map(({ lastMs }) => lastMs);
    this.#states = this.#times.map(() => undefined);
    for (const { afterMs, lastMs } of this.#times) {
      this.fromMs = Math.min(this.fromMs, afterMs);
      this.toMs = Math.max(this.toMs, lastMs);
    }
  }

  /** Takes the replay to the start of each window. `first` is its state at `fromMs`, and `periodOf` must see all writes. */
  async open(
    first: PastState,
    advanceTo: (timeMs: number) => Promise<void>,
    pin: () => Promise<PastState>,
  ): Promise<void> {
    const starts = this.#times.map(({ afterMs }) => afterMs);
    const startOf = (position: number): number => starts[position] as number;
    let [state, count, timeMs] = [first, 1, this.fromMs];
    for (const position of [...starts.keys()].sort((one, other) => startOf(one) - startOf(other))) {
      if (startOf(position) > timeMs) {
        timeMs = startOf(position);
        await advanceTo(timeMs);
      }
      if (this.#areAllStale || this.#stale.has(position)) {
        count += 1;
        if (count > this.#statesMax) throw tooManyTimes(this.#statesMax);
        state = await pin();
        this.#stale.clear();
        this.#areAllStale = false;
      }
      this.#states[position] = state;
    }
  }

  /** Places a change of a listed key at `timeMs`. A flush or swap is never undone, so it counts as a later write. */
  periodOf(change: KeyName | "flush" | "swap", timeMs: number): Period {
    if (typeof change === "string") {
      this.#areAllStale = true;
      return "after";
    }
    const position = this.#positionOf(change);
    if (this.#states[position] === undefined) {
      this.#stale.add(position);
      return "before";
    }
    // A line can hold a wrong write and a good one. The window ends with the first, so that such a key is a conflict.
    this.#endsMs[position] = Math.min(this.#endsMs[position] as number, timeMs);
    return timeMs <= (this.#endsMs[position] as number) ? "inside" : "after";
  }

  stateBefore(name: KeyName): PastState {
    return this.#states[this.#positionOf(name)] as PastState;
  }

  #positionOf({ database, key }: KeyName): number {
    return this.#keys.positionsOf(database, textOf(key))[0] as number;
  }
}

const tooManyTimes = (statesMax: number): SherdError =>
  new SherdError(
    "SHERD_OPERATION_FAILED",
    `The lines of --keys-from need the data of more than ${formatNumber(statesMax)} moments.`,
    { advice: "Nothing was changed. Split the file between two keys, and run the command for each part." },
  );
