import { LevelBatch } from "../batch.ts";
import { Database, type DatabaseOptions } from "../database.ts";
import { decodeValues, encodeKeys } from "../engine.ts";
import type { Files } from "../files.ts";
import { DATABASE_DEFAULTS, levelModule } from "../open.ts";

export const PATH = "/db";

/** A database that runs in this thread, and nothing else meanwhile. */
export class Rows {
  readonly database: Database;
  /** What its logs had lost. */
  readonly lost: string;

  constructor(files: Files, options: Partial<DatabaseOptions> = {}) {
    const nobody = (): void => undefined;
    this.database = new Database(levelModule(), files, nobody, nobody);
    this.lost = this.database.open({ ...DATABASE_DEFAULTS, path: PATH, ...options });
  }

  write(rows: Readonly<Record<string, string | Uint8Array>>): void {
    while (this.database.mustWait(false)) this.database.work();
    const pieces: Uint8Array[] = [];
    const batch = new LevelBatch({
      add: (piece) => pieces.push(piece.slice()),
      write: (last, count) => this.database.write([...pieces, last], count),
    });
    for (const [key, value] of Object.entries(rows)) batch.put(Buffer.from(key), Buffer.from(value));
    batch.write(() => undefined);
  }

  /** Moves everything into tables, and merges those that are due. */
  settle(): void {
    while (this.database.mustWait(true)) this.database.work();
    this.database.rotate();
    this.work();
  }

  work(): void {
    while (this.database.hasWork) this.database.work();
  }

  /** null: cannot be read. */
  get(...keys: readonly string[]): {
    readonly values: (Uint8Array | null | undefined)[];
    readonly damage: string | undefined;
  } {
    const asked = encodeKeys(keys.map((key) => Buffer.from(key)));
    return decodeValues(this.database.getMany(keys.length, asked, Number.POSITIVE_INFINITY), keys.length);
  }
}
