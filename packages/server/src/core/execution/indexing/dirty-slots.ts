import { SLOT_COUNT, type Slot, type SlotRange, SlotSet } from "../../base/index.ts";
import type { KeyCursor } from "../../storage/store/index.ts";

const State = {
  /** Every change of a key has been marked. */
  clean: 0,
  /** The slot has no live documents, except those before the cursor. Its keys must be scanned. */
  purged: 1,
  /** The slot may have outdated documents. */
  stale: 2,
} as const;

/** The slots whose documents marks alone cannot bring up to date. They are first *purged* of documents, and then scanned. */
export class DirtySlots {
  readonly #states: Uint8Array = new Uint8Array(SLOT_COUNT);
  #count = 0;
  /** The last key that has been scanned in a partly scanned slot. */
  #cursor: KeyCursor | undefined;
  /** The slots that are clean only by documents in memory, with the number of their scan steps. */
  #scanned: (SlotRange & { step: number })[] = [];
  /** The last result of `firstRun`, which every report of a replica's state needs. */
  #first: { readonly foreign: readonly SlotRange[]; readonly run: SlotRange | undefined } | undefined;
  /** The number of scan steps so far. */
  steps = 0;

  add({ from, to }: SlotRange): void {
    this.#first = undefined;
    for (let slot = from; slot <= to; slot += 1) {
      if (this.#states[slot] === State.clean) this.#count += 1;
      this.#states[slot] = State.stale;
      if (this.#cursor?.slot === slot) this.#cursor = undefined;
    }
  }

  /** Whether a scan will find the key, so that it must not be indexed now. */
  awaitsScan(slot: Slot, key: string): boolean {
    if (this.#states[slot] === State.clean) return false;
    return this.#cursor?.slot !== slot || key > (this.#cursor.key as string);
  }

  isClean(slot: number): boolean {
    return this.#states[slot] === State.clean;
  }

  /** Returns the first run of dirty slots that are not foreign. Rows of foreign slots may be incomplete. */
  firstRun(foreign: readonly SlotRange[]): SlotRange | undefined {
    if (this.#count === 0) return undefined;
    if (this.#first?.foreign !== foreign) this.#first = { foreign, run: this.#findFirstRun(foreign) };
    return this.#first.run;
  }

  #findFirstRun(foreign: readonly SlotRange[]): SlotRange | undefined {
    const states = this.#states;
    for (let from = 0; from < SLOT_COUNT; from += 1) {
      if (states[from] === State.clean) continue;
      const around = foreign.find((range) => range.to >= from);
      if (around !== undefined && around.from <= from) from = around.to;
      else {
        const clean = states.indexOf(State.clean, from);
        return { from, to: Math.min(clean < 0 ? SLOT_COUNT : clean, around?.from ?? SLOT_COUNT) - 1 };
      }
    }
    return undefined;
  }

  needsPurge({ from, to }: SlotRange): boolean {
    return this.#states.subarray(from, to + 1).includes(State.stale);
  }

  /** Returns an array with a 1 for each slot whose documents the caller must now remove. */
  beginPurge(): Uint8Array {
    const slots = this.#states.map((state) => Number(state === State.stale));
    for (let slot = 0; slot < SLOT_COUNT; slot += 1) if (slots[slot] === 1) this.#states[slot] = State.purged;
    return slots;
  }

  /** Where a scan of a purged slot continues. If another slot is partly scanned, that one becomes stale. */
  cursorIn(slot: Slot): KeyCursor {
    const cursor = this.#cursor;
    if (cursor?.slot === slot) return cursor;
    if (cursor !== undefined) this.add({ from: cursor.slot, to: cursor.slot });
    return { slot, key: undefined };
  }

  /** All keys of the slots [from, end) have been indexed, and those up to `cursor` in the slot `end`. */
  onScanned(from: number, end: number, cursor: KeyCursor | undefined): void {
    this.steps += 1;
    this.#first = undefined;
    for (let slot = from; slot < end; slot += 1) {
      if (this.#states[slot] !== State.purged) continue;
      this.#states[slot] = State.clean;
      this.#count -= 1;
    }
    this.#cursor = cursor !== undefined && this.#states[cursor.slot] === State.purged ? cursor : undefined;
    if (end > from) this.#scanned.push({ from, to: end - 1, step: this.steps });
  }

  /** Segments on disk have the documents of this many steps. */
  forgetSteps(steps: number): void {
    this.#scanned = this.#scanned.filter(({ step }) => step > steps);
  }

  /** The slots that a restart must purge and scan. */
  get unstored(): SlotRange[] {
    if (this.#count === 0 && this.#scanned.length === 0) return [];
    const slots = new SlotSet(this.#scanned);
    for (let from = 0; from < SLOT_COUNT; from += 1) {
      if (this.isClean(from)) continue;
      const clean = this.#states.indexOf(State.clean, from);
      const to = (clean < 0 ? SLOT_COUNT : clean) - 1;
      slots.add([{ from, to }]);
      from = to;
    }
    return slots.ranges();
  }
}
