import { mark, SLOT_COUNT, type Slot } from "../base/index.ts";
import type { Engine, EngineSnapshot, Env, RangeResult } from "../env/index.ts";
import { KEY_PREFIX_BYTES, RowClass, readEnding, rowKey, SPACE_PREFIX_BYTES, systemStart } from "./layout.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemorySpace } from "./memory-space.ts";
import { successor } from "./pages.ts";
import type { Home } from "./rows/home.ts";
import type { Rows } from "./rows/rows.ts";

/** Keys of one read: taking them in costs about a millisecond. */
const SCAN_KEYS_PER_READ = 1_000;
const SCAN_BYTES_PER_READ = 1024 * 1024;

interface Scan {
  readonly home: Home;
  readonly snapshot: EngineSnapshot;
}

/** How often it looks for spaces with keys that were left out. */
const LOOK_TICKS = 20;

/**
 * Reads the keys of spaces that were there when the store was opened, in the background, one space after the other, so that
 * the directory has them all: then the engine is not asked for keys that do not exist.
 *
 * Keys that have an end come first, from their index, because the directory has to say which ones do. What was changed since
 * the engine's snapshot has an entry already, and what was deleted keeps one until the scan is over (`Home.scanning`).
 */
export class DirectoryScan {
  readonly #engine: Engine;
  readonly #env: Env;
  readonly #rows: Rows;
  readonly #waiting: { readonly space: MemorySpace; readonly database: MemoryDatabase }[] = [];
  #scan: Scan | undefined;
  #next: (() => void) | undefined;
  #stopped = false;
  #ticks = 0;
  readonly #beginsMs: number;

  constructor(env: Env, engine: Engine, rows: Rows, afterMs: number) {
    this.#env = env;
    this.#beginsMs = env.monotonicMs() + afterMs;
    this.#engine = engine;
    this.#rows = rows;
  }

  add(space: MemorySpace, database: MemoryDatabase): void {
    this.#waiting.push({ space, database });
  }

  /** Goes on with spaces whose keys have not been read, or were left out for want of room that there is again. */
  tick(spaces: readonly MemorySpace[]): void {
    if (this.#scan !== undefined) return;
    this.#ticks += 1;
    if (this.#waiting.length === 0 && this.#ticks % LOOK_TICKS === 0 && this.#rows.directoryHalfEmpty) {
      for (const space of spaces) {
        if (space.lifecycle.state !== "live") continue;
        for (const database of space.databases.all) if (database.home.incomplete) this.add(space, database);
      }
    }
    if (this.#waiting.length > 0) this.#env.requestPass();
  }

  stop(): void {
    this.#stopped = true;
    this.#scan?.snapshot.close();
    this.#scan = undefined;
    this.#next = undefined;
  }

  /** One read at a time, the next one in a later pass. */
  pass(): void {
    if (this.#stopped) return;
    if (this.#scan === undefined) this.#begin();
    const next = this.#next;
    this.#next = undefined;
    next?.();
  }

  #begin(): void {
    const next = this.#waiting[0];
    if (next === undefined || this.#env.monotonicMs() < this.#beginsMs) return;
    this.#waiting.shift();
    const { home } = next.database;
    // It was replaced meanwhile, by one that began empty.
    if (next.space.lifecycle.state !== "live" || home.knownBelow === SLOT_COUNT) return this.#env.requestPass();
    home.scanning = true;
    home.incomplete = false;
    this.#scan = { home, snapshot: this.#engine.snapshot() };
    const from = systemStart(home.spaceId, RowClass.ending);
    this.#next = () => this.#readEndings(from);
  }

  #readEndings(from: Uint8Array): void {
    const scan = this.#scan as Scan;
    const { home } = scan;
    const to = systemStart(home.spaceId, RowClass.ending + 1);
    this.#read(scan, from, to, ({ rows, complete }) => {
      for (const [key] of rows) {
        const ending = readEnding(key);
        if (ending === undefined) continue;
        this.#rows.key.readText(ending.key);
        this.#rows.addCold(home, ending.slot, true);
      }
      const last = rows.at(-1);
      const primary = rowKey(home.spaceId, 0 as Slot, RowClass.primary, "");
      this.#next = () =>
        complete || last === undefined ? this.#readKeys(primary) : this.#readEndings(successor(last[0]));
    });
  }

  #readKeys(from: Uint8Array): void {
    const scan = this.#scan as Scan;
    const { home } = scan;
    const to = rowKey(home.spaceId, (SLOT_COUNT - 1) as Slot, (RowClass.primary + 1) as RowClass, "");
    this.#read(scan, from, to, ({ rows, complete }) => {
      let slot = 0;
      for (const [key] of rows) {
        slot = ((key[SPACE_PREFIX_BYTES] as number) << 8) | (key[SPACE_PREFIX_BYTES + 1] as number);
        this.#rows.key.read(key.subarray(KEY_PREFIX_BYTES));
        this.#rows.addCold(home, slot, false);
      }
      // There was no room for all of them.
      if (!home.scanning) return this.#end(scan, 0);
      const last = rows.at(-1);
      if (complete || last === undefined) return this.#end(scan, SLOT_COUNT);
      home.knownBelow = slot;
      this.#next = () => this.#readKeys(successor(last[0]));
    });
  }

  #read(scan: Scan, from: Uint8Array, to: Uint8Array, take: (result: RangeResult) => void): void {
    const limits = { rowsMax: SCAN_KEYS_PER_READ, bytesMax: SCAN_BYTES_PER_READ, values: false };
    scan.snapshot.range({ from, to, ...limits }, (result) => {
      if (this.#scan !== scan) return;
      // Whoever needs the rows finds the damage, and says so.
      if (!scan.home.scanning || result.damage !== undefined) this.#end(scan, 0);
      else take(result);
      this.#env.requestPass();
    });
  }

  #end({ home, snapshot }: Scan, knownBelow: number): void {
    mark("store: all keys of a space are known");
    if (knownBelow > 0) home.knownBelow = knownBelow;
    home.scanning = false;
    snapshot.close();
    this.#scan = undefined;
  }
}
