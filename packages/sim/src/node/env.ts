import { createHmac } from "node:crypto";
import { inflateRawSync, crc32 as zlibCrc32 } from "node:zlib";
import { latin1, SherdError } from "sherd/core/base";
import type { Engine, EngineBatch, EngineSnapshot, Env } from "sherd/core/env";
import { lz4 } from "sherd/platform/leveldb";
import type { SimDisk } from "../disk/index.ts";
import type { Random, World } from "../world/index.ts";
import { PassingTime } from "./passing-time.ts";
import type { SimProcess } from "./process.ts";

/** A host's clocks. The monotonic ("steady") clock may drift. The wall clock drifts equally, and may also jump. */
export interface Clocks {
  /** Turns `PassingTime` off. It runs ahead of the network, so a measured round trip can be shorter than the real one. */
  isExact?: boolean;
  steadyRate: number;
  steadyOffsetMs: number;
  wallOffsetMs: number;
}

/** The range of the delay before a requested event-loop iteration runs. `COMPRESS_MS` is that of a compression. */
const PASS_MS = [0.01, 0.4] as const;
const COMPRESS_MS = [0.05, 2] as const;

export class SimEnv implements Env {
  readonly #world: World;
  readonly #process: SimProcess;
  readonly #clocks: Clocks;
  readonly #random: Random;
  readonly #passing: PassingTime;
  #passWanted = false;
  /** Runs one event-loop iteration: the store's while the node is opening, and the node's afterwards. */
  pass: () => void = () => {};

  /**
   * `random` must be unique to this process. A later process with the same numbers would mistake old records for its
   * own.
   */
  constructor(world: World, process: SimProcess, clocks: Clocks, random: Random) {
    this.#world = world;
    this.#process = process;
    this.#clocks = clocks;
    this.#random = random;
    this.#passing = new PassingTime(random.stream("passing time"));
  }

  monotonicMs(): number {
    if (this.#clocks.isExact === true) this.#passing.stop();
    return this.#passing.look(this.#world.nowMs, this.timerMs());
  }

  /** The monotonic time that timers follow, without the time that passes within an event. */
  timerMs(): number {
    return this.#clocks.steadyOffsetMs + this.#world.nowMs * this.#clocks.steadyRate;
  }

  wallMs(): number {
    return this.#world.age.wallStartMs + this.#clocks.wallOffsetMs + this.#world.nowMs * this.#clocks.steadyRate;
  }

  random32(): number {
    return this.#random.u32();
  }

  hmac(key: string, bytes: Uint8Array): Uint8Array {
    return createHmac("sha256", key).update(bytes).digest();
  }

  checksum(bytes: Uint8Array, seed?: number): number {
    return zlibCrc32(bytes, seed);
  }

  latin1(bytes: Uint8Array): string {
    return latin1(bytes);
  }

  readonly lz4: Env["lz4"] = {
    compress: (bytes, bytesMax) => {
      this.#process.request("compress");
      return lz4.compress(bytes, bytesMax);
    },
    decompress: (bytes, bytesMax) => {
      this.#process.request("decompress");
      return lz4.decompress(bytes, bytesMax);
    },
  };

  inflate(bytes: Uint8Array, bytesMax: number, done: (plain: Uint8Array | undefined) => void): void {
    this.#process.request("decompress");
    const plain = inflateOrUndefined(bytes, bytesMax);
    this.#later(COMPRESS_MS, () => done(plain));
  }

  get isIterationRequested(): boolean {
    return this.#passWanted;
  }

  requestIteration(): void {
    this.#process.request("requestIteration");
    if (this.#passWanted) return;
    this.#passWanted = true;
    this.#later(PASS_MS, () => {
      this.#passWanted = false;
      this.pass();
    });
  }

  setTimer(ms: number, done: () => void): void {
    this.#world.after(ms / this.#clocks.steadyRate, () => this.#process.run(done));
  }

  fatal(error: Error): never {
    return this.#process.fatal(error);
  }

  log(level: "debug" | "info" | "warn" | "error", message: string, fields?: Readonly<Record<string, unknown>>): void {
    this.#world.coverage.count(`log: ${message.replace(/\d+/g, "#").slice(0, 60)}`);
    const rest = fields === undefined ? "" : ` ${JSON.stringify(fields)}`;
    this.#world.trace.event(`${this.#process.name} ${level}: ${message}${rest}`);
  }

  #later([shortestMs, longestMs]: readonly [number, number], body: () => void): void {
    this.#world.after(this.#random.between(shortestMs, longestMs), () => this.#process.run(body));
  }
}

function inflateOrUndefined(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  try {
    return new Uint8Array(inflateRawSync(bytes, { maxOutputLength: bytesMax }));
  } catch (error) {
    if (error instanceof Error && "code" in error) return undefined;
    throw error;
  }
}

const SLOW_BLOCKING_READ_INTERVAL = 5;
/** This outlasts the first time slice of a command, but not the second. */
const SLOW_BLOCKING_READ_STEPS = 150;

/**
 * Wraps the engine of one process so that the process may crash at any request, and the disk may fail. `device` is
 * undefined for LevelDB, which sees disk errors through its own files.
 */
export class ObservedEngine implements Engine {
  readonly #engine: Engine;
  readonly #process: SimProcess;
  readonly #device: SimDisk | undefined;
  readonly #operations: SimDisk["operations"];
  #blockingReads = 0;

  constructor(engine: Engine, process: SimProcess, device: SimDisk | undefined, operations: SimDisk["operations"]) {
    this.#operations = operations;
    this.#engine = engine;
    this.#process = process;
    this.#device = device;
  }

  get overlapsReads(): boolean {
    return this.#engine.overlapsReads === true;
  }

  getMany(...[keys, done, bytesMax]: Parameters<Engine["getMany"]>): void {
    this.#process.request("engine getMany");
    this.#operations.onEngineRequest("store read");
    const fails = this.#device?.takeFailure("read");
    const answered = fails ? () => this.#failed("SHERD_DISK_READ_FAILED") : done;
    this.#process.askEngine("read", () => this.#engine.getMany(keys, answered, bytesMax));
  }

  /** Every few blocking reads are slow, so that the caller is asked whether to go on, and may give up. */
  getNow(...[key, keepWaiting]: Parameters<Engine["getNow"]>): ReturnType<Engine["getNow"]> {
    this.#process.request("engine getNow");
    this.#blockingReads += 1;
    if (this.#blockingReads % SLOW_BLOCKING_READ_INTERVAL === 0) {
      for (let left = SLOW_BLOCKING_READ_STEPS; left > 0; left -= 1) if (!keepWaiting()) return "unread";
    }
    return this.#engine.getNow(key, keepWaiting);
  }

  range(options: Parameters<Engine["range"]>[0], done: Parameters<Engine["range"]>[1]): void {
    this.#process.request("engine range");
    this.#operations.onEngineRequest("store read");
    const fails = this.#device?.takeFailure("read");
    this.#engine.range(options, fails ? () => this.#failed("SHERD_DISK_READ_FAILED") : done);
  }

  #failed(code: "SHERD_DISK_READ_FAILED" | "SHERD_DISK_WRITE_FAILED" | "SHERD_DISK_FULL"): never {
    return this.#process.fatal(new SherdError(code, "The engine's files: simulated."));
  }

  batch(): EngineBatch {
    const batch = this.#engine.batch();
    return {
      put: (key, value) => batch.put(key, value),
      delete: (key) => batch.delete(key),
      get rows() {
        return batch.rows;
      },
      write: (done) => this.#write(() => batch.write(done)),
    };
  }

  ingest(prefix: Uint8Array): ReturnType<Engine["ingest"]> {
    const rows = this.#engine.ingest(prefix);
    return { ...rows, write: (asTable, done) => this.#write(() => rows.write(asTable, done)) };
  }

  #write(write: () => void): void {
    this.#process.request("engine write");
    this.#operations.onEngineRequest("store write");
    const failure = this.#device?.takeEngineFailure();
    // A failed write batch leaves nothing, because its record in the engine's log is incomplete.
    if (failure === undefined) this.#process.askEngine("write", write);
    else this.#engine.sizeBytes(() => this.#failed(failure));
  }

  dropTables(...args: Parameters<Engine["dropTables"]>): void {
    this.#process.request("engine table drop");
    this.#engine.dropTables(...args);
  }

  snapshot(): EngineSnapshot {
    this.#process.request("engine snapshot");
    return this.#engine.snapshot();
  }

  watch(...args: Parameters<Engine["watch"]>): void {
    this.#engine.watch(...args);
  }

  writeMemtable(...args: Parameters<Engine["writeMemtable"]>): void {
    this.#process.request("engine memtable write");
    this.#engine.writeMemtable(...args);
  }

  rangeSizes(...args: Parameters<Engine["rangeSizes"]>): void {
    this.#engine.rangeSizes(...args);
  }

  sizeBytes(...args: Parameters<Engine["sizeBytes"]>): void {
    this.#engine.sizeBytes(...args);
  }

  close(...args: Parameters<Engine["close"]>): void {
    this.#engine.close(...args);
  }
}
