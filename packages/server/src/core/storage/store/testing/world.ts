import { crc32, inflateRawSync } from "node:zlib";
import { MemoryEngine, type MemoryImage } from "../../../../../../sim/src/engine/memory-engine.ts";
import { lz4 } from "../../../../platform/leveldb/lz4.ts";
import { latin1, latin1Bytes, type Slot, slot, withDatabaseNumber } from "../../../base/index.ts";
import type { Engine, Env } from "../../../env/index.ts";
import { openStore, type Row, RowKind, type Store, type StoreOptions } from "../index.ts";

/** An arena block in tests holds a few dozen rows. */
const PAGE_WORDS_IN_TESTS = 1_024;

/** Thrown by `Env.fatal`, where a real node would stop. */
export class Fatal extends Error {
  override readonly name = "Fatal";
  readonly error: Error;

  constructor(error: Error) {
    super(error.message, { cause: error });
    this.error = error;
  }
}

/** The environment of store tests: an `Env`, an event queue, and a minimal event loop. */
export class World {
  readonly env: Env;
  nowMs = 0;
  engine: MemoryEngine;
  store: Store | undefined;
  readonly #events: (() => void)[] = [];
  /** Chooses the next of `count` pending events. Tests that search for races choose at random. */
  readonly #choose: (count: number) => number;
  #passWanted = false;
  readonly #batchesPerLog: number | undefined;

  /**
   * `batchesPerLog` is the number of batches in one WAL file of the engine. With more than one, a crash can lose some.
   */
  constructor(choose: (count: number) => number = () => 0, image?: MemoryImage, batchesPerLog?: number) {
    this.#choose = choose;
    this.#batchesPerLog = batchesPerLog;
    this.engine = new MemoryEngine(this.schedule, image, batchesPerLog);
    this.env = this.#makeEnv();
  }

  readonly schedule = (run: () => void): void => {
    this.#events.push(run);
  };

  #makeEnv(): Env {
    return {
      monotonicMs: () => this.nowMs,
      wallMs: () => this.nowMs,
      random32: () => 4,
      hmac: () => {
        throw new Error("the store signs nothing");
      },
      checksum: (bytes, seed) => crc32(bytes, seed),
      latin1,
      lz4,
      setTimer: () => {
        throw new Error("the store sets no timers");
      },
      inflate: (bytes, bytesMax, done) => {
        const plain = inflateOrUndefined(bytes, bytesMax);
        this.schedule(() => done(plain));
      },
      requestIteration: () => {
        if (this.#passWanted) return;
        this.#passWanted = true;
        this.schedule(() => {
          this.#passWanted = false;
          this.store?.runIteration();
        });
      },
      fatal: (error) => {
        throw new Fatal(error);
      },
      log: () => undefined,
    };
  }

  /** Runs one event. Returns false if none is pending. */
  step(): boolean {
    if (this.#events.length === 0) return false;
    const [event] = this.#events.splice(this.#choose(this.#events.length), 1);
    event?.();
    return true;
  }

  /** Runs events until none is pending. */
  runUntilIdle(): void {
    while (this.step());
  }

  /** Advances time tick by tick, and runs all resulting events. */
  elapse(ms: number): void {
    for (const end = this.nowMs + ms; this.nowMs < end; ) {
      this.nowMs += 50;
      this.store?.tick();
      this.runUntilIdle();
    }
  }

  /** Opens the store on the world's engine, or on `engine` if it is given. */
  open(
    cacheBytesMax: number = 64 * 1024 * 1024,
    engine: Engine = this.engine,
    options: Partial<StoreOptions> = {},
  ): Store {
    const defaults = { cacheBytesMax, blockWords: PAGE_WORDS_IN_TESTS, overwritesFreedBlocks: true };
    openStore(this.env, engine, { ...defaults, ...options }, (store) => {
      this.store = store;
    });
    this.runUntilIdle();
    if (this.store === undefined) throw new Error("the store did not open");
    return this.store;
  }

  /** Runs events until the request completes, and returns its result. */
  get<T>(request: (done: (result: T) => void) => void): T {
    let answer: { readonly value: T } | undefined;
    request((value) => {
      answer = { value };
    });
    this.runUntilIdle();
    if (answer === undefined) throw new Error("no answer came");
    return (answer as { readonly value: T }).value;
  }

  done(request: (done: () => void) => void): void {
    this.get<undefined>((done) => request(() => done(undefined)));
  }

  /**
   * Simulates a power failure. The new world has the durable data, minus the last `lost` batches of the engine's WAL.
   */
  crash(choose: (count: number) => number = this.#choose, lost = 0): World {
    this.#events.length = 0;
    return new World(choose, this.engine.crash(lost), this.#batchesPerLog);
  }
}

function inflateOrUndefined(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  try {
    return new Uint8Array(inflateRawSync(bytes, { maxOutputLength: bytesMax }));
  } catch {
    return undefined;
  }
}

const SLOTS_IN_TESTS = 4;
/** The database of keys that start with `@`. */
export const OTHER_DATABASE = 3;
/** Maps a key to a slot. Any deterministic function would do. */
export function slotOf(key: string): Slot {
  const isOther = key.startsWith("@");
  const at = slot((key.charCodeAt(isOther ? 1 : 0) || 0) % SLOTS_IN_TESTS);
  return isOther ? withDatabaseNumber(OTHER_DATABASE, at) : at;
}

export const row = (text: string, version = 1, expiresAtMs = 0): Row => ({
  kind: RowKind.string,
  version,
  expiresAtMs,
  payload: latin1Bytes(text),
});

export const textOf = (found: Row | null | undefined): string | null | undefined =>
  found === null || found === undefined ? found : latin1(found.payload);
