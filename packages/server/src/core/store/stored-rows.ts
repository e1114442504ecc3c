import { type GroupId, SLOT_COUNT, type Slot, type SpaceId } from "../base/index.ts";
import type { Engine, Env } from "../env/index.ts";
import { KeyspaceStatus } from "./keyspace-records.ts";
import { fillStoredKey, KEY_PREFIX_BYTES, RowClass, RowCodec, rowKey, SYSTEM_SLOT } from "./layout.ts";
import { ENGINE_READ_BYTES } from "./limits.ts";
import { readStoreRows } from "./opening.ts";
import { successor } from "./range-reader.ts";
import type { Row } from "./types.ts";

/** The keys of one database of a replica. */
export interface StoredSpace {
  readonly space: SpaceId;
  readonly group: GroupId;
  readonly database: number;
}

/** A key with its row, or the name of a page. */
export interface StoredRow {
  readonly slot: Slot;
  readonly name: Uint8Array;
  /** Undefined: its checksum is wrong, or it is a page: these are read by `pages`. */
  readonly row: Row | undefined;
}

export interface StoredPart {
  readonly rows: readonly StoredRow[];
  /** Where the rest begins; undefined: there is none. */
  readonly next: Uint8Array | undefined;
  /** Where the engine cannot read some of them. */
  readonly damage: string | undefined;
}

const PART = { rowsMax: 1_000, bytesMax: 1 << 20 };
const FIRST_PAGE_SLOT = SLOT_COUNT as Slot;

/** What an engine holds, for who checks it while no node runs on it. */
export class StoredRows {
  readonly #env: Env;
  readonly #engine: Engine;
  readonly #codec: RowCodec;

  constructor(env: Env, engine: Engine) {
    this.#env = env;
    this.#engine = engine;
    this.#codec = new RowCodec(env);
  }

  /** Those that serve. */
  spaces(done: (keyspaces: readonly StoredSpace[]) => void): void {
    readStoreRows(this.#env, this.#engine, this.#codec, ({ records }) =>
      done(
        records
          .filter(({ status }) => status === KeyspaceStatus.live)
          .map(({ keyspace, group, database }) => ({ space: keyspace, group, database })),
      ),
    );
  }

  /** A system row of the replica whose database 0 is this space. It is undefined if it is missing or corrupt. */
  system(keyspace: SpaceId, name: string, done: (row: Uint8Array | undefined) => void): void {
    const key = rowKey(keyspace, SYSTEM_SLOT, RowClass.system, name);
    this.#engine.getMany(
      [key],
      ([value]) => done(value ? this.#codec.readPlain(key, value) : undefined),
      ENGINE_READ_BYTES,
    );
  }

  /** Keys, or pages, in the order of slots and names. */
  part(
    keyspace: SpaceId,
    what: "keys" | "pages",
    from: Uint8Array | undefined,
    done: (part: StoredPart) => void,
  ): void {
    const isKeys = what === "keys";
    const start = rowKey(keyspace, isKeys ? (0 as Slot) : FIRST_PAGE_SLOT, RowClass.primary, "");
    const to = rowKey(keyspace, isKeys ? FIRST_PAGE_SLOT : SYSTEM_SLOT, 0 as RowClass, "");
    this.#engine.range({ from: from ?? start, to, ...PART, values: isKeys }, ({ rows, complete, damage }) => {
      const last = rows.at(-1);
      done({
        rows: rows.map(([key, value]) => ({
          slot: ((((key[4] as number) << 8) | (key[5] as number)) % SLOT_COUNT) as Slot,
          name: key.subarray(KEY_PREFIX_BYTES),
          row: isKeys ? this.#codec.readRow(key, value) : undefined,
        })),
        next: complete || last === undefined ? undefined : successor(last[0]),
        damage,
      });
    });
  }

  /** The bytes of pages; undefined: there is none, or it cannot be used. */
  pages(
    keyspaceId: SpaceId,
    slot: Slot,
    names: readonly string[],
    done: (pages: readonly (Uint8Array | undefined)[]) => void,
  ): void {
    const keys = names.map((name) => {
      const key = new Uint8Array(KEY_PREFIX_BYTES + name.length);
      fillStoredKey(key, 0, { keyspaceId, hasPages: true }, slot, name);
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
