import { assert, SherdError, u32At } from "../../core/base/index.ts";
import type {
  Corruption,
  Engine,
  EngineBatch,
  EngineSnapshot,
  EngineWatcher,
  Env,
  FullCompactionAction,
  FullCompactionStatus,
  Ingestion,
  KeyBounds,
  PackedStep,
  RangeOptions,
  RangeResult,
} from "../../core/env/index.ts";
import { SteppedRangeRead } from "../../core/storage/store/index.ts";
import { LevelBatch } from "./batch.ts";
import type { Reply, Request } from "./messages.ts";
import { packRange, unpackAsPuts } from "./packing.ts";

/** Special values in place of a value's length. */
const ABSENT = 0xffff_ffff;
const UNREADABLE = 0xffff_fffe;
const NOT_READ = 0xffff_fffd;
const UINT32_MAX = 0xffff_ffff;

/** The map of pending requests is recreated after this many requests (docs/inside/speed.md). */
const RENEWED_AFTER = 64;

type RequestBody = Request extends infer R ? (R extends Request ? Omit<R, "id"> : never) : never;
type Done = (reply: Reply) => void;

/** A range read in flight, and the callbacks that wait for its last step. */
interface RangeRead {
  readonly snapshot: number;
  readonly waiters: (() => void)[];
}

/** Carries requests to the engine's thread or, in the simulator, to a `Service` in this thread. */
export interface Transport {
  /**
   * Copies the request. Transferring a buffer would detach it, which slows the whole node down (docs/inside/speed.md).
   */
  send(request: Request): void;
  /** Blocks until the `getNow` request with this id is answered. Returns undefined if it gives up. */
  awaitReply(id: number, keepWaiting: () => boolean): Uint8Array | undefined;
  sizeBytes(done: (bytes: number) => void): void;
  /** Called when the database has closed. */
  end(done: () => void): void;
}

/** The engine on the node's main thread. It turns calls into requests, and replies into callbacks. */
export class LevelEngine implements Engine {
  overlapsReads = false;
  readonly #env: Pick<Env, "fatal">;
  readonly #transport: Transport;
  readonly #path: string;
  #waiting: Map<number, Done> = new Map();
  readonly #rangeReads: Set<RangeRead> = new Set();
  readonly #snapshots: Set<number> = new Set();
  #lastId = 0;
  #batches = 0;
  #writing = false;
  #compresses = false;
  /** The callbacks that wait for closing to finish. */
  readonly #closing: (() => void)[] = [];
  #closed = false;
  #watcher: EngineWatcher | undefined;
  /** These two hold the notifications that arrive before `watch` is called. */
  #lastLogInTables = 0;
  #corruptions: readonly Corruption[] | undefined;

  constructor(env: Pick<Env, "fatal">, path: string, transport: Transport) {
    this.#env = env;
    this.#path = path;
    this.#transport = transport;
  }

  /** Called with each reply, in order. */
  onReply(reply: Reply): void {
    switch (reply.kind) {
      case "inTables":
        this.#lastLogInTables = reply.log;
        return this.#watcher?.onFlushedToTables(reply.log);
      case "corruptions":
        this.#corruptions = reply.corruptions;
        return this.#reportCorruptions();
      case "overlapsReads":
        this.overlapsReads = reply.on;
        return;
      case "failed":
        return this.#env.fatal(
          new SherdError(reply.failure.code, `The store in ${this.#path}: ${reply.failure.detail}`),
        );
      default: {
        const done = this.#waiting.get(reply.id);
        assert(done !== undefined, "each request is answered once");
        this.#waiting.delete(reply.id);
        if (reply.id % RENEWED_AFTER === 0) this.#waiting = new Map(this.#waiting);
        done(reply);
      }
    }
  }

  getMany(
    keys: readonly Uint8Array[],
    done: (values: (Uint8Array | null | undefined)[], corruption?: string) => void,
    bytesMax: number = Number.POSITIVE_INFINITY,
  ): void {
    const bytes = encodeKeys(keys);
    this.#request({ kind: "getMany", count: keys.length, keys: bytes, bytesMax }, (reply) => {
      const { values, corruption } = decodeValues((reply as Extract<Reply, { kind: "read" }>).bytes, keys.length);
      done(values, corruption);
    });
  }

  getNow(key: Uint8Array, keepWaiting: () => boolean): Uint8Array | "absent" | "unread" {
    const reply = this.#transport.awaitReply(this.#send({ kind: "getNow", keys: encodeKeys([key]) }), keepWaiting);
    if (reply === undefined) return "unread";
    const [value] = decodeValues(reply, 1).values;
    return value === null ? "unread" : (value ?? "absent");
  }

  range(options: RangeOptions, done: (result: RangeResult) => void): void {
    this.#range(options, 0, done);
  }

  #range(options: RangeOptions, snapshot: number, done: (result: RangeResult) => void): void {
    const read: RangeRead = { snapshot, waiters: [] };
    this.#rangeReads.add(read);
    const finish = (result: RangeResult): void => {
      this.#rangeReads.delete(read);
      for (const waiter of read.waiters) waiter();
      done(result);
    };
    new SteppedRangeRead(
      (step, onStep) => this.#rangeStep(step, snapshot, (bytes) => onStep(decodeRange(bytes))),
      options,
      finish,
    ).start();
  }

  #rangeStep(
    { from, to, rowsMax, bytesMax, values, heads = false }: RangeOptions,
    snapshot: number,
    done: (bytes: Uint8Array) => void,
  ): void {
    const request = {
      kind: "range",
      from: from.slice(),
      to: to.slice(),
      rowsMax: Math.min(rowsMax, UINT32_MAX),
      bytesMax: Math.min(bytesMax, UINT32_MAX),
      values,
      heads,
      snapshot,
    } as const;
    this.#request(request, (reply) => done((reply as Extract<Reply, { kind: "read" }>).bytes));
  }

  batch(): EngineBatch {
    this.#batches += 1;
    const batch = this.#batches;
    return new LevelBatch({
      add: (bytes) => this.#send({ kind: "piece", batch, bytes }),
      write: (last, rows, done) => this.#write({ kind: "write", batch, last, rows }, done),
    });
  }

  #write(request: RequestBody, done: (log: number) => void): void {
    assert(!this.#writing, "one batch is written at a time");
    this.#writing = true;
    this.#request(request, (reply) => {
      this.#writing = false;
      done((reply as Extract<Reply, { kind: "written" }>).log);
    });
  }

  ingest(prefix: Uint8Array): Ingestion {
    this.#batches += 1;
    const batch = this.#batches;
    let rows = 0;
    return {
      add: (packed) => {
        rows += packed.count;
        this.#send({ kind: "piece", batch, bytes: unpackAsPuts(prefix, packed) });
      },
      write: (asTable, done) =>
        this.#write(asTable ? { kind: "ingest", batch, rows } : { kind: "write", batch, rows, last: NOTHING }, () =>
          done(),
        ),
      discard: () => this.#send({ kind: "discard", batch }),
    };
  }

  dropTables(range: KeyBounds, done: (isDone: boolean) => void): void {
    const hasSnapshots = this.#snapshots.size > 0;
    const request = (kind: "countTables" | "dropTables", onTablesLeft: () => void): void => {
      if (this.#closing.length > 0) return;
      this.#request({ kind, range }, (reply) => {
        if ((reply as Extract<Reply, { kind: "tables" }>).count === 0) done(true);
        else if (hasSnapshots || this.#closing.length > 0) done(false);
        else onTablesLeft();
      });
    };
    const drop = (): void => request("dropTables", drop);
    // If the write that made the range garbage were lost with the log, the rows would be live again.
    request("countTables", () => this.writeMemtable(drop));
  }

  watch(watcher: EngineWatcher): void {
    this.#watcher = watcher;
    if (this.#lastLogInTables > 0) watcher.onFlushedToTables(this.#lastLogInTables);
    this.#reportCorruptions();
  }

  #reportCorruptions(): void {
    const corruptions = this.#corruptions;
    if (this.#watcher === undefined || corruptions === undefined) return;
    this.#corruptions = undefined;
    this.#watcher.onCorruption(corruptions, () => this.#send({ kind: "resume" }));
  }

  writeMemtable(done: () => void): void {
    this.#request({ kind: "writeMemtable" }, () => done());
  }

  /** Applies to the SSTables that are begun from now on. An engine opens with compression off. */
  setCompression(on: boolean): void {
    if (on !== this.#compresses) this.#send({ kind: "setCompression", on });
    this.#compresses = on;
  }

  controlFullCompaction(action: FullCompactionAction, done: (status: FullCompactionStatus) => void): void {
    this.#request({ kind: "fullCompaction", action }, (reply) =>
      done((reply as Extract<Reply, { kind: "fullCompaction" }>).status),
    );
  }

  snapshot(): EngineSnapshot {
    const snapshot = this.#send({ kind: "snapshot" });
    this.#snapshots.add(snapshot);
    let closed = false;
    return {
      readPacked: (options, done) => {
        assert(!closed, "a closed snapshot is not read");
        this.#rangeStep({ ...options, values: true }, snapshot, (bytes) => done(decodePacked(bytes)));
      },
      range: (options, done) => {
        assert(!closed, "a closed snapshot is not read");
        this.#range(options, snapshot, done);
      },
      close: () => {
        closed = true;
        const reads = [...this.#rangeReads].filter((read) => read.snapshot === snapshot);
        afterReads(reads, () => {
          this.#snapshots.delete(snapshot);
          this.#send({ kind: "release", snapshot });
        });
      },
    };
  }

  rangeSizes(ranges: readonly KeyBounds[], done: (bytes: readonly number[]) => void): void {
    const keys = encodeKeys(ranges.flatMap(({ from, to }) => [from, to]));
    this.#request({ kind: "rangeSizes", count: ranges.length, keys }, (reply) => {
      const { buffer, byteOffset } = (reply as Extract<Reply, { kind: "read" }>).bytes;
      const sizes = new DataView(buffer, byteOffset);
      done(ranges.map((_range, at) => sizes.getFloat64(8 * at, true)));
    });
  }

  sizeBytes(done: (bytes: number) => void): void {
    this.#transport.sizeBytes(done);
  }

  close(done: () => void): void {
    if (this.#closed) return done();
    this.#closing.push(done);
    if (this.#closing.length === 1) afterReads([...this.#rangeReads], () => this.#requestClose());
  }

  #requestClose(): void {
    this.#request({ kind: "close" }, () =>
      this.#transport.end(() => {
        this.#closed = true;
        for (const closed of this.#closing) closed();
      }),
    );
  }

  /** Sends a request without waiting for a reply. Returns its id. */
  #send(body: RequestBody): number {
    this.#lastId += 1;
    this.#transport.send({ ...body, id: this.#lastId } as Request);
    return this.#lastId;
  }

  #request(body: RequestBody, done: Done): void {
    this.#waiting.set(this.#send(body), done);
  }
}

function afterReads(reads: readonly RangeRead[], run: () => void): void {
  let left = reads.length;
  if (left === 0) return run();
  for (const { waiters } of reads) {
    waiters.push(() => {
      left -= 1;
      if (left === 0) run();
    });
  }
}

/** Prefixes each key with its length. */
export function encodeKeys(keys: readonly Uint8Array[]): Uint8Array {
  let size = 0;
  for (const key of keys) size += 4 + key.length;
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const key of keys) {
    const { length } = key;
    bytes[at] = length;
    bytes[at + 1] = length >>> 8;
    bytes[at + 2] = length >>> 16;
    bytes[at + 3] = length >>> 24;
    bytes.set(key, at + 4);
    at += 4 + length;
  }
  return bytes;
}

export function decodeValues(
  bytes: Uint8Array,
  count: number,
): { readonly values: (Uint8Array | null | undefined)[]; readonly corruption: string | undefined } {
  const sizes = new Uint32Array(bytes.buffer, bytes.byteOffset, count);
  const values: (Uint8Array | null | undefined)[] = [];
  let at = 4 * count;
  let hasCorruption = false;
  for (let i = 0; i < count && sizes[i] !== NOT_READ; i += 1) {
    const size = sizes[i] as number;
    if (size === ABSENT) values.push(undefined);
    else if (size === UNREADABLE) {
      values.push(null);
      hasCorruption = true;
    } else {
      values.push(bytes.subarray(at, at + size));
      at += size;
    }
  }
  return { values, corruption: hasCorruption ? textOf(bytes.subarray(at)) : undefined };
}

const NOTHING = new Uint8Array(0);

/** Values of `RangeEnd` in `exports.cc`. */
const COMPLETE = 0;
const YIELDED = 2;

/** The header holds the number of rows, why they end, and the length of the corruption report after the rows. */
export function decodeRange(bytes: Uint8Array): RangeResult {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const count = view.getUint32(0, true);
  const rows = new Array<readonly [Uint8Array, Uint8Array]>(count);
  let at = 12;
  for (let i = 0; i < count; i += 1) {
    const value = at + 8 + view.getUint32(at, true);
    const end = value + view.getUint32(at + 4, true);
    rows[i] = [bytes.subarray(at + 8, value), value === end ? NOTHING : bytes.subarray(value, end)];
    at = end;
  }
  const [ending, keyAt] = [view.getUint32(4, true), at + view.getUint32(8, true)];
  const corruption = keyAt === at ? undefined : textOf(bytes.subarray(at, keyAt));
  return {
    rows,
    complete: ending === COMPLETE,
    corruption,
    ...(ending === YIELDED && { yieldedAfter: bytes.subarray(keyAt) }),
  };
}

function decodePacked(reply: Uint8Array): PackedStep {
  const [ending, reportBytes] = [u32At(reply, 4), u32At(reply, 8)];
  const { bytes, count, lastKey, rest } = packRange(reply.subarray(12), u32At(reply, 0));
  const hasYielded = ending === YIELDED;
  const stoppedAfter = hasYielded ? rest.subarray(reportBytes) : lastKey;
  const corruption = reportBytes === 0 ? undefined : textOf(rest.subarray(0, reportBytes));
  return { bytes, count, hasYielded, corruption, continuesAfter: ending === COMPLETE ? undefined : stoppedAfter };
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
