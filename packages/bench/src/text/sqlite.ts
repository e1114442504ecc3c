import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { textOf } from "./corpus.ts";

/** The part of `node:sqlite` that is used. The types of Node 20 lack it. */
interface Database {
  exec(sql: string): void;
  prepare(sql: string): { run(...values: unknown[]): void; all(...values: unknown[]): Record<string, unknown>[] };
  close(): void;
}

const TRANSACTION_DOCUMENTS = 10_000;

/** SQLite's FTS5 in this process, with stems and with a cache that holds the whole index. It needs Node 24 or later. */
export class Fts5 {
  readonly #directory: string = mkdtempSync(join(tmpdir(), "sherd-fts5-"));
  readonly #database: Database;

  constructor() {
    const sqlite = createRequire(import.meta.url)("node:sqlite") as { DatabaseSync: new (path: string) => Database };
    this.#database = new sqlite.DatabaseSync(join(this.#directory, "text.db"));
    this.#database.exec("PRAGMA cache_size = -4000000; CREATE VIRTUAL TABLE texts USING fts5(body, tokenize = porter)");
  }

  get version(): string {
    return `SQLite ${this.#database.prepare("SELECT sqlite_version() AS version").all()[0]?.["version"] as string}`;
  }

  load(count: number): void {
    const insert = this.#database.prepare("INSERT INTO texts (rowid, body) VALUES (?, ?)");
    for (let from = 0; from < count; from += TRANSACTION_DOCUMENTS) {
      this.#database.exec("BEGIN");
      for (let at = from; at < Math.min(count, from + TRANSACTION_DOCUMENTS); at += 1) insert.run(at, textOf(at));
      this.#database.exec("COMMIT");
    }
  }

  /** Returns a function that reads the best ten documents of a query, and returns their number. */
  searcher(): (query: string) => number {
    const select = this.#database.prepare("SELECT rowid, body FROM texts WHERE texts MATCH ? ORDER BY rank LIMIT 10");
    return (query) => select.all(query).length;
  }

  close(): void {
    this.#database.close();
    rmSync(this.#directory, { recursive: true });
  }
}
