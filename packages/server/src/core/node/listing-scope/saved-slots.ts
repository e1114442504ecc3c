import { ALL_SLOTS, latin1, latin1Bytes, type RateLimitedLog, type SlotRange, SlotSet } from "../../base/index.ts";
import type { Disk, Env } from "../../env/index.ts";

const FORMER_SLOTS_FILE = "former-slots";

export interface SavedSlotsDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly disk: Pick<Disk, "readFile" | "tryWriteFile">;
  readonly warnings: Pick<RateLimitedLog, "log">;
}

const encode = (ranges: readonly SlotRange[]): string => ranges.map(({ from, to }) => `${from}-${to}\n`).join("");

/** An unreadable file stands for all slots, because a listing may repeat keys but must not omit any. */
function decode(text: string): SlotRange[] {
  const found = [...text.matchAll(/(\d+)-(\d+)/g)].map(([, from, to]) => ({ from: Number(from), to: Number(to) }));
  const ranges = new SlotSet(found).ranges();
  return encode(ranges) === text ? ranges : [ALL_SLOTS];
}

/** The file with the slots that a node's listings must cover after a restart, although it has no replica of them. */
export class SavedSlots {
  readonly #deps: SavedSlotsDependencies;
  #ranges: readonly SlotRange[];

  constructor(deps: SavedSlotsDependencies) {
    this.#deps = deps;
    const bytes = deps.disk.readFile(FORMER_SLOTS_FILE);
    this.#ranges = bytes === undefined ? [] : decode(latin1(bytes));
  }

  get ranges(): readonly SlotRange[] {
    return this.#ranges;
  }

  includes(ranges: readonly SlotRange[]): boolean {
    // The saved ranges are merged, so each of the given ones must lie within one of them.
    return ranges.every(({ from, to }) => this.#ranges.some((saved) => saved.from <= from && to <= saved.to));
  }

  /** Writes the file durably if its content differs. A failure is logged, and the next call tries again. */
  replace(slots: SlotSet): void {
    const { env, disk, warnings } = this.#deps;
    const ranges = slots.ranges();
    if (encode(ranges) === encode(this.#ranges)) return;
    const reason = disk.tryWriteFile(FORMER_SLOTS_FILE, latin1Bytes(encode(ranges)));
    if (reason === undefined) this.#ranges = ranges;
    else {
      const message = "cannot save the slots that this node has led: a SCAN that spans its restart could miss them";
      warnings.log(env.monotonicMs(), "warn", FORMER_SLOTS_FILE, message, { reason });
    }
  }
}
