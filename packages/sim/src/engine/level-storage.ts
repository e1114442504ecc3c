import { latin1 } from "sherd/core/base";
import type { Engine, RangeResult } from "sherd/core/env";
import {
  DATABASE_DEFAULTS,
  Database,
  type DatabaseOptions,
  LevelEngine,
  levelModule,
  type Reply,
  Service,
} from "sherd/platform/leveldb";
import type { BadContents, SimDisk } from "../disk/index.ts";
import type { Random } from "../world/index.ts";
import { onDevice } from "./device.ts";
import { EngineFiles } from "./files.ts";
import type { EngineHost, Rows, Storage } from "./storage.ts";
import { SimTransport } from "./transport.ts";

const KIB = 1024;
const RANGE_STEP_BYTES = [8 * KIB, 64 * KIB] as const;

/**
 * The smallest sizes that LevelDB accepts, so that runs of a few seconds compact and read tables. Small sizes also
 * reduce V8's garbage collection, since each simulated process has its own database.
 */
const DATABASE: DatabaseOptions = {
  ...DATABASE_DEFAULTS,
  path: "store",
  cacheBytes: 8 * KIB,
  memtableBytes: 64 * KIB,
  tableBytes: 1024 * KIB,
  directTableBytesMin: 3 * KIB,
};

/** The production engine, on files of the simulated disk. */
export class LevelStorage implements Storage {
  readonly #disk: SimDisk;
  readonly #options: DatabaseOptions;
  readonly #random: Random;
  #files: EngineFiles = new EngineFiles();
  /** The running process. */
  #host: EngineHost | undefined;

  constructor(disk: SimDisk, random: Random, options: Partial<DatabaseOptions> = {}) {
    this.#options = { ...DATABASE, ...options };
    this.#disk = disk;
    this.#random = random;
    disk.engineBytes = () => this.#files.bytes;
  }

  open(host: EngineHost): Engine {
    const { random, engineMs, request, count } = host;
    this.#host = host;
    let isOpen = false;
    const onRequest = (what: string): void => {
      if (isOpen && what === "engine file rename") count("engine: the manifest was rewritten");
      request(what);
    };
    const transport = new SimTransport({
      files: this.#files,
      mounted: onDevice(this.#files.mount(), { disk: this.#disk, random, request: onRequest }),
      database: {
        ...this.#options,
        ...(host.hasShortRangeSteps === true && { rangeStepBytes: random.pick(RANGE_STEP_BYTES) }),
      },
      pacesWrites: host.pacesWrites,
      hasSlowReads: host.hasSlowReads,
      spoil: host.spoilDatabase,
      random,
      freeBytes: () => this.#disk.freeBytes,
      later: (event) =>
        this.#disk.request(random.between(...engineMs), () => {
          if (this.#host === host) event();
        }),
      onReply: (reply) => engine.onReply(reply),
      count: (what) => count(`engine: ${what}`),
    });
    isOpen = true;
    const engine = new LevelEngine(host, DATABASE.path, transport);
    if (transport.lost !== "") count("engine: log tail lost");
    return engine;
  }

  crash(kind: "process" | "power", isLogCorrupt: boolean): void {
    this.#host = undefined;
    if (kind === "process") this.#files.kill(this.#random);
    else this.#files.losePower(this.#random);
    if (isLogCorrupt) this.#files.flipBit(this.#random, ".log");
  }

  rows(): Rows {
    return this.#files.empty ? new Map() : readRows(this.#files.copy());
  }

  flipBit(random: Random): boolean {
    return this.#files.flipBit(random);
  }

  loseRows(random: Random): boolean {
    return this.#files.flipBit(random, ".ldb");
  }

  spoilBlock(contents: BadContents, random: Random): boolean {
    return this.#files.spoilBlock(contents, random);
  }

  copy(): (target: Storage) => void {
    const files = this.#files.copy();
    return (target) => {
      (target as LevelStorage).#files = files;
    };
  }

  /** Replaces all files with durable copies of these. No process may be running. */
  load(files: Iterable<readonly [name: string, bytes: Uint8Array]>): void {
    this.#files = EngineFiles.of(files);
  }

  clear(): void {
    this.#files.clear();
  }
}

/** Reads all rows, without faults or delays. */
function readRows(files: EngineFiles): Rows {
  const database = new Database(
    levelModule(),
    files.mount(),
    () => {},
    () => {},
  );
  database.open(DATABASE);
  const fatal = (error: Error): never => {
    throw error;
  };
  const service = new Service(database, DATABASE, (reply: Reply) => engine.onReply(reply));
  const engine = new LevelEngine({ fatal }, DATABASE.path, {
    send: (request) => service.take(request),
    awaitReply: () => undefined,
    sizeBytes: () => {},
    end: () => {},
  });
  const rows = new Map<string, Uint8Array>();
  const limits = { rowsMax: Number.POSITIVE_INFINITY, bytesMax: Number.POSITIVE_INFINITY, values: true };
  const everything = { from: new Uint8Array(0), to: new Uint8Array(64).fill(0xff), ...limits };
  let isRead = false;
  engine.range(everything, (result: RangeResult) => {
    isRead = true;
    for (const [key, value] of result.rows) rows.set(latin1(key), value.slice());
  });
  while (!isRead) service.serve();
  return rows;
}
