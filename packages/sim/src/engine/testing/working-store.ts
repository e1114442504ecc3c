import { groupId, index, latin1, latin1Bytes, replicaId, SherdError, slot } from "sherd/core/base";
import type { Engine } from "sherd/core/env";
import { type Keyspace, openStore, type Pins, RowKind, type Store } from "sherd/core/storage/store";
import { type BadContents, SimDisk } from "../../disk/index.ts";
import { SimEnv } from "../../node/env.ts";
import { SimProcess } from "../../node/process.ts";
import { type Random, World } from "../../world/index.ts";
import { LevelStorage } from "../level-storage.ts";

const KEYS = Array.from({ length: 40 }, (_, at) => `key${at}`);
const slotOf = (key: string) => slot(key.length % 3);
const TIME_MS = 100_000;

/** The rows at one applied index. */
type State = ReadonlyMap<string, string>;

/** A store over LevelDB on a simulated disk, with a random workload and a record of the expected rows. */
export class WorkingStore {
  readonly world: World;
  readonly random: Random;
  readonly disk: SimDisk;
  /** `states[i]` is what the rows were at applied index i. */
  readonly states: State[] = [new Map()];
  /** Applied indexes that the store has reported. */
  durable = 0;
  flushedToTables = 0;
  process!: SimProcess;
  /** The error with which the last process exited, if any. */
  error: SherdError | Error | undefined;
  readonly #storage: LevelStorage;
  #store: Store | undefined;
  #keyspace: Keyspace | undefined;

  /** Without `directTableBytesMin`, all write batches go through LevelDB's log. */
  constructor(seed: bigint, directTableBytesMin: number = Number.POSITIVE_INFINITY) {
    this.world = new World(seed);
    this.random = this.world.random.stream("test");
    const random = this.random.stream("disk");
    this.disk = new SimDisk({
      random32: () => random.u32(),
      schedule: (delayMs, event) => this.world.after(delayMs, () => this.process.run(event)),
    });
    this.#storage = new LevelStorage(this.disk, this.random.stream("storage"), {
      directTableBytesMin,
      manifestRewriteBytesMin: 0,
    });
  }

  get applied(): number {
    return this.states.length - 1;
  }

  /** Starts a new process. It may exit at once, in which case nothing is open. */
  open(isLogCorrupt: () => boolean = () => false): void {
    const { world, disk } = this;
    this.error = undefined;
    this.process = new SimProcess("n1", world, {
      ended: (kind) => {
        disk.crash(kind);
        this.#storage.crash(kind, isLogCorrupt());
        this.#store = undefined;
        this.#keyspace = undefined;
      },
      mayEnd: (error) => {
        this.error = error;
        return true;
      },
    });
    const { process } = this;
    const clocks = { steadyRate: 1, steadyOffsetMs: 0, wallOffsetMs: 0 };
    const env = new SimEnv(world, process, clocks, this.random.stream(`env ${world.nowMs}`));
    process.run(() => {
      openStore(env, this.#engine(process), { cacheBytesMax: 10_000, fingerprintSeeds: [1, 2, 3, 4] }, (store) => {
        env.pass = () => store.runIteration();
        this.#store = store;
        env.requestIteration();
      });
    });
    this.wait(() => this.#store !== undefined);
    this.#find();
  }

  #engine(process: SimProcess): Engine {
    return this.#storage.open({
      random: this.random.stream(`engine ${this.world.nowMs}`),
      engineMs: [0.1, 5],
      request: (what) => process.request(what),
      fatal: (error) => process.fatal(error),
      count: (what) => this.world.coverage.count(what),
    });
  }

  /** Finds the keyspace. The first process creates it and flushes it to SSTables. */
  #find(): void {
    const store = this.#store;
    if (store === undefined) return;
    this.#keyspace = store.keyspaces[0];
    if (this.#keyspace === undefined) {
      this.process.run(() =>
        store.createKeyspace(groupId(1), replicaId(1), new Map(), (keyspace) =>
          store.flushToTables(() => (this.#keyspace = keyspace)),
        ),
      );
      this.wait(() => this.#keyspace !== undefined);
    }
    const space = this.#keyspace;
    const corruption = space?.corruption;
    if (corruption !== undefined) return this.process.run(() => this.process.fatal(corruption));
    space?.setOwner({
      hasRows: true,
      isOnlyCopy: false,
      onFreeze: () => space.putSystem("at", latin1Bytes(`${space.appliedIndex}`)),
      onDurable: (applied) => {
        this.durable = applied;
      },
      onFlushedToTables: (applied) => {
        this.flushedToTables = applied;
      },
      onCorruption: (error) => this.process.fatal(error),
    });
  }

  /** The recovered state of the keyspace, or undefined if the process has exited. */
  get found(): { readonly applied: number; readonly at: string | undefined; readonly rows: State } | undefined {
    const space = this.#keyspace;
    if (space === undefined) return undefined;
    let pins: Pins | undefined;
    const keys = KEYS.map((key) => ({ slot: slotOf(key), key }));
    this.process.run(() => space.fetch(keys, (fetched) => (pins = fetched)));
    this.wait(() => pins !== undefined);
    if (pins === undefined) return undefined;
    const rows = new Map<string, string>();
    for (const { slot, key } of keys) {
      const row = space.get(slot, latin1Bytes(key));
      if (row === undefined) throw new Error(`${key} was fetched and is not there`);
      if (row !== null) rows.set(key, latin1(row.payload));
    }
    this.process.run(() => pins?.release());
    const at = space.system("at");
    return { applied: space.appliedIndex, at: at && latin1(at), rows };
  }

  /** Spoils one block of the files, and returns a function that undoes this. No process may be running. */
  spoilBlock(contents: BadContents): () => void {
    const restore = this.#storage.copy();
    this.#storage.spoilBlock(contents, this.random);
    return () => restore(this.#storage);
  }

  /** Discards the expected states after `applied`, so that the next entries continue from there. */
  goOnFrom(applied: number): void {
    this.states.length = applied + 1;
    this.durable = applied;
    this.flushedToTables = applied;
  }

  entry(): void {
    const { random } = this;
    const state = new Map(this.states.at(-1));
    const version = this.states.length;
    this.process.run(() => {
      const keyspace = this.#keyspace as Keyspace;
      for (let changes = 1 + random.below(8); changes > 0; changes -= 1) {
        const key = random.pick(KEYS);
        if (random.chance(0.2)) {
          state.delete(key);
          keyspace.delete(slotOf(key), latin1Bytes(key));
        } else {
          // The random part fills the disk, and the rest makes the blocks compressible.
          const noise = Uint32Array.from({ length: random.below(750) }, () => random.u32());
          const value = `${version}:${"v".repeat(noise.length)}${latin1(new Uint8Array(noise.buffer))}`;
          state.set(key, value);
          keyspace.put(slotOf(key), latin1Bytes(key), {
            kind: RowKind.string,
            version,
            expiresAtMs: 0,
            payload: latin1Bytes(value),
          });
        }
      }
      this.states.push(state);
      keyspace.setAppliedIndex(index(version));
    });
  }

  /** Starts a flush without waiting for it. */
  flush(): { readonly done: boolean } {
    const flush = { done: false };
    this.process.run(() => this.#store?.flush(() => (flush.done = true)));
    return flush;
  }

  /** Runs until `reached` returns true or the process exits. */
  wait(reached: () => boolean): void {
    const over = (): boolean => reached() || !this.process.alive;
    this.world.runFor(TIME_MS, over);
    if (!over()) throw new Error("it takes too long");
  }
}
