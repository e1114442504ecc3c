import { ColdReads } from "../cold-reads.ts";
import { LevelEngine } from "../engine.ts";
import type { Extent, Files } from "../files.ts";
import { DATABASE_DEFAULTS } from "../open.ts";
import { Service } from "../service.ts";
import { MemoryFiles } from "./memory-files.ts";
import { PATH, Rows } from "./rows.ts";

/** The whole engine in this thread, on a disk with a virtual clock. A read waits unless its bytes were loaded. */
export class SlowDisk {
  readonly memory: MemoryFiles = new MemoryFiles();
  readonly rows: Rows;
  readonly service: Service;
  readonly engine: LevelEngine;
  latencyMs = 1;
  isAvailable = true;
  /** Loads complete before the next read, instead of in `round`. */
  loadsAtOnce = false;
  /** The number of reads of bytes that were not loaded. */
  waits = 0;
  loaded: (Extent & { wasRead: boolean })[] = [];
  readonly pending: (() => void)[] = [];
  readonly #paths: Map<number | string, string> = new Map();
  #nowMs = 0;

  /** `fill` writes to the database, which is then opened again. It has no block cache. */
  constructor(fill: (rows: Rows) => void) {
    const first = new Rows(this.memory);
    fill(first);
    first.database.close();
    const coldReads = new ColdReads(this.#files(), this, () => this.#nowMs);
    const options = { ...DATABASE_DEFAULTS, path: PATH, cacheBytes: 0 };
    this.rows = new Rows(coldReads.files, options);
    this.service = new Service(
      this.rows.database,
      options,
      (reply) => (reply.kind === "readNow" ? undefined : this.engine.onReply(reply)),
      coldReads,
    );
    const fatal = (error: Error): never => {
      throw error;
    };
    this.engine = new LevelEngine({ fatal }, PATH, {
      send: (request) => this.service.take(request),
      awaitReply: () => undefined,
      sizeBytes: () => undefined,
      end: (done) => done(),
    });
  }

  load(extents: readonly Extent[], done: () => void): void {
    const named = extents.map((one) => ({ ...one, file: this.#paths.get(one.file) ?? one.file, wasRead: false }));
    this.pending.push(() => {
      this.loaded.push(...named);
      done();
    });
  }

  /** Completes the pending loads, and serves their requests. */
  round(): void {
    this.#completeLoads();
    this.service.serve();
  }

  /** Returns the number of rounds. */
  settle(): number {
    let rounds = 0;
    for (; this.pending.length > 0; rounds += 1) this.round();
    return rounds;
  }

  /** Starts a request. The returned array is empty until its reply has come. */
  get(keys: readonly string[], bytesMax?: number): (string | null | undefined)[] {
    const texts: (string | null | undefined)[] = [];
    this.engine.getMany(
      keys.map((key) => Buffer.from(key)),
      (values) => texts.push(...values.map((value) => value && Buffer.from(value).toString())),
      bytesMax,
    );
    this.service.serve();
    return texts;
  }

  /** Empties the page cache and resets the count. */
  reset(): void {
    this.loaded = [];
    this.waits = 0;
  }

  #completeLoads(): void {
    for (const complete of this.pending.splice(0)) complete();
  }

  #onRead(file: number, offset: number, bytes: number): void {
    if (this.loadsAtOnce) this.#completeLoads();
    const path = this.#paths.get(file);
    const [first, last] = [offset, offset + bytes - 1].map((at) =>
      this.loaded.find((one) => one.file === path && one.offset <= at && at < one.offset + one.bytes),
    );
    if (first !== undefined && last !== undefined) first.wasRead = true;
    else {
      this.waits += 1;
      this.#nowMs += this.latencyMs;
    }
  }

  #files(): Files {
    const { memory } = this;
    return {
      open: (path, write) => {
        const file = memory.open(path, write);
        this.#paths.set(file, path);
        return file;
      },
      read: (file, to, at, bytes, offset) => {
        this.#onRead(file, offset, bytes);
        return memory.read(file, to, at, bytes, offset);
      },
      write: memory.write.bind(memory),
      sync: memory.sync.bind(memory),
      close: memory.close.bind(memory),
      size: memory.size.bind(memory),
      remove: memory.remove.bind(memory),
      rename: memory.rename.bind(memory),
      makeDirectory: memory.makeDirectory.bind(memory),
      list: memory.list.bind(memory),
    };
  }
}
