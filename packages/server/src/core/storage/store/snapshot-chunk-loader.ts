import { type Index, latin1, type Slot, u64At } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { CRC_BYTES, RowClass, StoredMetadata } from "./engine-format.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { PackedRowCursor } from "./packed-rows.ts";

/** One event-loop iteration loads this many rows, so that clients do not wait for a whole chunk. */
const ROWS_PER_ITERATION = 1_200;

/** Verifies the rows of an incoming chunk, and adds what a keyspace keeps in memory: its keys and its system rows. */
export class ChunkLoader {
  readonly #env: Env;
  readonly #keyspace: MemoryKeyspace;
  readonly #database: MemoryDatabase;
  readonly #cursor: PackedRowCursor;
  readonly #metadata: StoredMetadata = new StoredMetadata();
  #rowsLeft: number;

  constructor(env: Env, keyspace: MemoryKeyspace, database: MemoryDatabase, plain: Uint8Array, rows: number) {
    this.#env = env;
    this.#keyspace = keyspace;
    this.#database = database;
    this.#cursor = new PackedRowCursor(plain);
    this.#rowsLeft = rows;
  }

  step(): "unfinished" | "valid" | "corrupt" {
    const cursor = this.#cursor;
    for (let count = 0; count < ROWS_PER_ITERATION; count += 1) {
      if (!cursor.next()) return this.#rowsLeft === 0 && cursor.end === cursor.bytes.length ? "valid" : "corrupt";
      if (!cursor.isValid(this.#env)) return "corrupt";
      this.#rowsLeft -= 1;
      this.#load(cursor);
    }
    return "unfinished";
  }

  #load({ bytes, keyAt, nameAt, valueAt, end }: PackedRowCursor): void {
    const rowClass = bytes[nameAt - 1];
    if (rowClass === RowClass.primary) {
      const slot = (((bytes[keyAt] as number) << 8) | (bytes[keyAt + 1] as number)) as Slot;
      this.#database.addSnapshotKey(slot, bytes, nameAt, valueAt, this.#metadata.read(bytes, valueAt, end));
    } else if (rowClass === RowClass.page) this.#database.addSnapshotPage();
    else if (rowClass === RowClass.applied) this.#keyspace.flushState.load(u64At(bytes, valueAt) as Index);
    else if (rowClass === RowClass.system) {
      const copy = new Uint8Array(bytes.subarray(valueAt, end - CRC_BYTES));
      this.#keyspace.systemRows.load(latin1(bytes.subarray(nameAt, valueAt)), copy);
    }
  }
}
