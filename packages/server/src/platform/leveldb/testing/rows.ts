import { LevelBatch } from "../batch.ts";
import { Database, type DatabaseOptions, type ReclaimStep } from "../database.ts";
import { decodeValues, encodeKeys } from "../engine.ts";
import type { Files } from "../files.ts";
import { levelModule } from "../module.ts";
import { DATABASE_DEFAULTS } from "../open.ts";

export const PATH = "/db";

const nothing = (): void => undefined;

/** A database that runs in this thread. */
export class Rows {
  readonly database: Database;
  /** What its logs had lost. */
  readonly lost: string;

  /** `onYield` is called wherever background work lets others in. */
  constructor(files: Files, options: Partial<DatabaseOptions> = {}, onYield: () => void = nothing) {
    this.database = new Database(levelModule(), files, onYield, nothing);
    this.lost = this.database.open({ ...DATABASE_DEFAULTS, path: PATH, ...options });
  }

  /** null deletes. */
  write(rows: Readonly<Record<string, string | Uint8Array | null>>): void {
    while (this.database.mustWait(false)) this.database.work();
    const pieces: Uint8Array[] = [];
    const batch = new LevelBatch({
      add: (piece) => pieces.push(piece.slice()),
      write: (last, count) => this.database.write([...pieces, last], count),
    });
    for (const [key, value] of Object.entries(rows)) {
      if (value === null) batch.delete(Buffer.from(key));
      else batch.put(Buffer.from(key), Buffer.from(value));
    }
    batch.write(() => undefined);
  }

  /** Moves everything into tables, and compacts those that are due. */
  writeTablesAndCompact(): void {
    while (this.database.mustWait(true)) this.database.work();
    this.database.rotate();
    this.work();
  }

  work(): void {
    while (this.database.hasWork) this.database.work();
  }

  /** Reclaims until nothing is due. Returns the steps that it took. */
  reclaim(freeBytes: number = 2 ** 40): ReclaimStep[] {
    const steps: ReclaimStep[] = [];
    for (;;) {
      this.work();
      const step = this.database.reclaim(freeBytes);
      if (step === "idle") return steps;
      if (step === "needsMemtableWrite") this.writeTablesAndCompact();
      steps.push(step);
    }
  }

  /** null: cannot be read. */
  get(...keys: readonly string[]): {
    readonly values: (Uint8Array | null | undefined)[];
    readonly corruption: string | undefined;
  } {
    const asked = encodeKeys(keys.map((key) => Buffer.from(key)));
    return decodeValues(this.database.getMany(keys.length, asked, Number.POSITIVE_INFINITY), keys.length);
  }
}
