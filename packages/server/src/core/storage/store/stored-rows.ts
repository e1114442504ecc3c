import { type GroupId, type PrefixId, SLOT_COUNT, type Slot } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { fillStoredKey, KEY_HEADER_BYTES, keySlot, NO_SLOT, RowClass, RowCodec, rowKey } from "./engine-format.ts";
import { ENGINE_READ_BYTES } from "./limits.ts";
import { PrefixStatus } from "./prefix-records.ts";
import { successor } from "./range-reader.ts";
import { readStoreMetadata } from "./store-metadata.ts";
import type { Row } from "./types.ts";

/** One database of a replica. */
export interface StoredDatabase {
  readonly prefix: PrefixId;
  readonly group: GroupId;
  readonly database: number;
}

/** A key with its row, or the name of a page. */
interface StoredRow {
  readonly slot: Slot;
  readonly name: Uint8Array;
  /** Undefined if the row's checksum is wrong. It is also undefined for a page, which `StoredRows.pages` reads. */
  readonly row: Row | undefined;
}

export interface StoredPart {
  readonly rows: readonly StoredRow[];
  /** The key at which to continue, or undefined at the end. */
  readonly next: Uint8Array | undefined;
  /** The file and offset, if the engine could not read some rows. */
  readonly corruption: string | undefined;
}

const PART = { rowsMax: 1_000, bytesMax: 1 << 20 };
const FIRST_PAGE_SLOT = SLOT_COUNT as Slot;

/** Reads an engine's rows for offline checks, while no node uses the engine. */
export class StoredRows {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;

  constructor(env: Env, engine: Engine) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = new RowCodec(env);
  }

  /** Lists the databases of all live keyspaces. */
  databases(done: (keyspaces: readonly StoredDatabase[]) => void): void {
    readStoreMetadata(this.#env, this.#engine, this.#codec, ({ records }) =>
      done(
        records
          .filter(({ status }) => status === PrefixStatus.live)
          .map(({ prefix, group, database }) => ({ prefix, group, database })),
      ),
    );
  }

  /**
   * Reads a system row, given the key prefix of database 0. The result is undefined if the row is missing or corrupt.
   */
  system(prefix: PrefixId, name: string, done: (row: Uint8Array | undefined) => void): void {
    const key = rowKey(prefix, NO_SLOT, RowClass.system, name);
    this.#engine.getMany(
      [key],
      ([value]) => done(value ? this.#codec.readSlotless(key, value) : undefined),
      ENGINE_READ_BYTES,
    );
  }

  /** Reads a bounded number of keys or page names, ordered by slot and name. */
  part(prefix: PrefixId, what: "keys" | "pages", from: Uint8Array | undefined, done: (part: StoredPart) => void): void {
    const isKeys = what === "keys";
    const start = rowKey(prefix, isKeys ? (0 as Slot) : FIRST_PAGE_SLOT, RowClass.primary, "");
    const to = rowKey(prefix, isKeys ? FIRST_PAGE_SLOT : NO_SLOT, 0 as RowClass, "");
    this.#engine.range({ from: from ?? start, to, ...PART, values: isKeys }, ({ rows, complete, corruption }) => {
      const last = rows.at(-1);
      done({
        rows: rows.map(([key, value]) => ({
          slot: keySlot(key),
          name: key.subarray(KEY_HEADER_BYTES),
          row: isKeys ? this.#codec.readRow(key, value) : undefined,
        })),
        next: complete || last === undefined ? undefined : successor(last[0]),
        corruption,
      });
    });
  }

  /** Reads B+tree pages. A missing or corrupt page is undefined. */
  pages(
    prefix: PrefixId,
    slot: Slot,
    names: readonly string[],
    done: (pages: readonly (Uint8Array | undefined)[]) => void,
  ): void {
    const keys = names.map((name) => {
      const key = new Uint8Array(KEY_HEADER_BYTES + name.length);
      fillStoredKey(key, 0, { prefix, isPageIndex: true }, slot, name);
      return key;
    });
    const pages: (Uint8Array | undefined)[] = [];
    const take = (values: readonly (Uint8Array | null | undefined)[]): void => {
      for (const value of values)
        pages.push(value ? this.#codec.readRow(keys[pages.length] as Uint8Array, value)?.payload : undefined);
      if (pages.length === keys.length) done(pages);
      else this.#engine.getMany(keys.slice(pages.length), take, ENGINE_READ_BYTES);
    };
    this.#engine.getMany(keys, take, ENGINE_READ_BYTES);
  }
}
