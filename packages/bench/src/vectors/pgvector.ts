import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { type Answers, BEST, type DataSet, userOf } from "./data-set.ts";

/** PostgreSQL refuses to run as root, so it then runs as this user. */
const NOBODY = 65_534;
const SETTINGS = [
  "listen_addresses=",
  "shared_buffers=4GB",
  "maintenance_work_mem=2GB",
  "max_wal_size=8GB",
  "max_parallel_workers_per_gather=0",
  "jit=off",
];
const COPY_HEADER = Buffer.from("PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0", "latin1");
const COPY_ROWS = 256;
/** A new session needs this many queries to map the pages that it uses. */
const WARM_UP_QUERIES = 2;

/** Yields the rows in the binary format of COPY, whose numbers are big-endian. */
function* copyDataOf(data: DataSet): Generator<Buffer> {
  let [parts, id] = [[COPY_HEADER] as Buffer[], 0];
  for (const vector of data.read()) {
    const head = Buffer.alloc(26);
    head.writeUInt16BE(3);
    for (const [at, value] of [4, id, 4, userOf(id), 4 + vector.length].entries())
      head.writeUInt32BE(value, 2 + 4 * at);
    head.writeUInt16BE(data.dimensions, 22);
    parts.push(head, vector.swap32());
    if (++id % COPY_ROWS !== 0) continue;
    yield Buffer.concat(parts);
    parts = [];
  }
  yield Buffer.concat([...parts, Buffer.of(0xff, 0xff)]);
}

/** A PostgreSQL server with pgvector, which listens only on a socket in its own directory. */
export class Pgvector {
  readonly #programs: string;
  readonly #directory: string = mkdtempSync(join(tmpdir(), "sherd-pgvector-"));
  readonly #psqlArgs: readonly string[] = ["-XAtq", "-v", "ON_ERROR_STOP=1", "-h", this.#directory, "-U", "postgres"];

  constructor(programs: string) {
    this.#programs = programs;
    const options = [...SETTINGS, `unix_socket_directories=${this.#directory}`].map((setting) => `-c ${setting}`);
    try {
      if (process.getuid?.() === 0) chownSync(this.#directory, NOBODY, NOBODY);
      this.#control("initdb", "--no-sync", "-A", "trust", "-U", "postgres");
      this.#control("pg_ctl", "start", "-l", join(this.#directory, "log"), "-o", options.join(" "));
    } catch (error) {
      rmSync(this.#directory, { recursive: true });
      throw error;
    }
  }

  #control(program: string, ...args: string[]): void {
    const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
    execFileSync(join(this.#programs, program), [...args, "-D", this.#directory], { ...user, cwd: this.#directory });
  }

  sql(input: string): string {
    return execFileSync(join(this.#programs, "psql"), this.#psqlArgs, { input, encoding: "utf8" }).trim();
  }

  get version(): string {
    const extension = this.sql("SELECT extversion FROM pg_extension WHERE extname = 'vector'");
    return `pgvector ${extension} on PostgreSQL ${this.sql("SHOW server_version")}`;
  }

  /** The vectors are stored in the rows, which is quicker to scan than the default for large values. */
  async load(data: DataSet): Promise<void> {
    this.sql(`CREATE EXTENSION vector;
      CREATE TABLE items (id int, owner int, embedding vector(${data.dimensions}) STORAGE PLAIN);`);
    const args = [...this.#psqlArgs, "-c", "COPY items FROM STDIN (FORMAT binary)"];
    const psql = spawn(join(this.#programs, "psql"), args, { stdio: ["pipe", "inherit", "inherit"] });
    await Promise.all([pipeline(copyDataOf(data), psql.stdin), once(psql, "exit")]);
    if (psql.exitCode !== 0) throw new Error("COPY has failed");
    this.sql(`CREATE INDEX ON items (owner); VACUUM (FREEZE, ANALYZE) items; CHECKPOINT;
      CREATE EXTENSION pg_prewarm; SELECT pg_prewarm('items');`);
  }

  /** Runs queries for about `seconds`. The inner product is the quickest way to the cosine of vectors of the length 1. */
  search(data: DataSet, isFiltered: boolean, seconds: number, settings = ""): Answers {
    const queries = data.queries.map((query, at) => {
      const filter = isFiltered ? `WHERE owner = ${userOf(at)}` : "";
      return `SELECT id, owner FROM items ${filter} ORDER BY embedding <#> '[${query.join()}]' LIMIT ${BEST};`;
    });
    const [oneMs = 0] = this.#timed(settings, queries.slice(0, 1), queries.slice(0, 1)).latenciesMs;
    const some = queries.slice(0, Math.max(5, (1_000 * seconds) / oneMs));
    return this.#timed(settings, some.length === queries.length ? some : some.slice(0, WARM_UP_QUERIES), some);
  }

  #timed(settings: string, warmUp: readonly string[], queries: readonly string[]): Answers {
    const output = this.sql([settings, "\\timing on", ...warmUp, ...queries].join("\n"));
    const replies = [...output.matchAll(/([\d|\n]*)Time: ([\d.]+) ms.*/g)].slice(warmUp.length);
    return {
      latenciesMs: replies.map(([, , ms]) => Number(ms)),
      found: replies.map(([, rows = ""]) =>
        rows
          .trim()
          .split("\n")
          .map((row) => Number.parseInt(row, 10)),
      ),
    };
  }

  close(): void {
    this.#control("pg_ctl", "stop", "-m", "immediate");
    rmSync(this.#directory, { recursive: true });
  }
}
