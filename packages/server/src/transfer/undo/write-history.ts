import type { ReplayedGroup } from "../../core/archive/index.ts";
import { DATABASES, databaseOf, hashSlotOf, type Lsn, SLOT_COUNT, type Slot } from "../../core/base/index.ts";
import { Opcode } from "../../core/execution/state-machine/index.ts";
import { EVERY_DATABASE, type KeyName } from "../data/index.ts";
import { KeyMarks } from "./key-marks.ts";
import type { NameSpool } from "./name-spool.ts";
import type { OwnKeys } from "./own-keys.ts";

const [IN_WINDOW, WRITTEN_LATER, UNDONE] = [1, 2, 4];

/** Where a command is, relative to the window. */
export type Period = "before" | "inside" | "after";

/** What has happened to a key since the window: nothing, an undo of the same window, or first of all another write. */
export type Fate = "untouched" | "undone" | "written";

export interface HistoryOptions {
  /** Places the shard's running command. It is asked separately for a change of a selected key, and for a flush or swap. */
  readonly periodOf: (shard: ReplayedGroup, change: KeyName | "flush" | "swap") => Period;
  readonly isSelected: (name: KeyName) => boolean;
  readonly own: OwnKeys;
  /** Gets each selected key that a command of the window has written, once. */
  readonly names: NameSpool;
  /** Gets the keys that an undo has changed although a client had written them. The name is valid only in the call. */
  readonly onRace: (name: KeyName) => void;
}

/** Has a 1 for each slot of each database. */
class SlotSet {
  readonly #slots: Uint8Array = new Uint8Array(DATABASES * SLOT_COUNT);
  readonly databases: Set<number> = new Set();

  set(database: number, shard: ReplayedGroup, value: 0 | 1): void {
    for (const { from, to } of shard.slots)
      this.#slots.fill(value, database * SLOT_COUNT + from, database * SLOT_COUNT + to + 1);
    if (value === 1) this.databases.add(database);
  }

  has(database: number, slot: number): boolean {
    return this.#slots[database * SLOT_COUNT + slot] === 1;
  }
}

/** Learns from a replay which keys were written in the window and after it. Expiry and moves of slots are no writes. */
export class WriteHistory {
  /** The slots that were flushed or swapped in the window. Any of their keys may have changed. */
  readonly replaced: SlotSet = new SlotSet();
  readonly #replacedLater: SlotSet = new SlotSet();
  readonly #marks: KeyMarks = new KeyMarks();
  readonly #options: HistoryOptions;
  /** Clocks differ, so a later write can precede one of the window. Until this is set, it counts for any key. */
  hasEnded = false;

  constructor(options: HistoryOptions) {
    this.#options = options;
  }

  fateOf(name: KeyName, slot: number): Fate {
    const marks = this.#marks.get(name);
    if ((marks & UNDONE) !== 0) return "undone";
    return (marks & WRITTEN_LATER) !== 0 || this.#replacedLater.has(name.database, slot) ? "written" : "untouched";
  }

  observe(shard: ReplayedGroup): void {
    const { machine } = shard;
    const source = machine.slotSource;
    let numbers = source.databaseNumbers;
    let ownLsn: Lsn | undefined;
    const onKey = (slot: Slot, key: Uint8Array): void => {
      if (!source.ownership.owns(slot) || this.#options.own.includes(key)) return;
      const opcode = machine.runningOpcode;
      if (opcode === Opcode.expireKey || opcode === Opcode.expireFields) return;
      const name = { database: numbers.indexOf(databaseOf(slot)), key };
      if (!this.#options.isSelected(name)) return;
      const period = this.#options.periodOf(shard, name);
      if (period === "inside") this.#noteInWindow(name);
      else if (period === "after") this.#noteLater(name, hashSlotOf(slot), ownLsn === machine.applied.lsn);
    };
    const onDatabases = (databases: readonly number[], change: "flush" | "swap"): void => {
      const period = this.#options.periodOf(shard, change);
      if (period === "before") return;
      for (const database of databases) {
        if (period === "inside") this.replaced.set(database, shard, 1);
        this.#replacedLater.set(database, shard, period === "inside" ? 0 : 1);
      }
    };
    shard.keyspace.observer = {
      changed: (slot, name, isPage) => (isPage ? undefined : onKey(slot, name)),
      temporary: (slot, key) => {
        // A cross-shard batch merges several transactions, but it stores such a key, and so never counts as an undo.
        if (this.#options.own.includes(key)) ownLsn = machine.applied.lsn;
        else onKey(slot, key);
      },
      cleared: (physical) =>
        onDatabases(physical === undefined ? EVERY_DATABASE : [numbers.indexOf(physical)], "flush"),
      swapped: (one, other) => {
        numbers = source.databaseNumbers;
        if (one !== other) onDatabases([one, other], "swap");
      },
    };
  }

  #noteInWindow(name: KeyName): void {
    if ((this.#marks.update(name, (marks) => marks | IN_WINDOW) & IN_WINDOW) === 0) this.#options.names.add(name);
  }

  #noteLater(name: KeyName, slot: number, isUndo: boolean): void {
    const mayMatter = !this.hasEnded || this.replaced.has(name.database, slot);
    const earlier = this.#marks.update(name, (marks) => {
      if ((marks & UNDONE) !== 0 || (marks === 0 && !mayMatter)) return marks;
      return marks | (isUndo ? UNDONE : WRITTEN_LATER);
    });
    if (isUndo && (earlier & (WRITTEN_LATER | UNDONE)) === WRITTEN_LATER) this.#options.onRace(name);
  }
}
