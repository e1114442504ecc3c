import { EventEmitter, once } from "node:events";
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import { openReadStream } from "../data/index.ts";
import type { Position } from "./master-link.ts";

/** The stream is kept in files of about this size, each of which is deleted once it has been applied. */
const SEGMENT_BYTES = 16 * 1024 * 1024;
/** This much of the stream goes into one transaction of the target. */
const READ_BYTES = 256 * 1024;
/** Two estimates of the time of one boot differ by less than this, unless the clock was set. */
const BOOT_TOLERANCE_S = 10;
const STATE = "state.json";
const SNAPSHOT = "snapshot.rdb";
const SEGMENT = /^stream-(\d+)$/;

interface State {
  /** The same as in the checkpoint. */
  readonly run: string;
  readonly replicationId: string;
  readonly bootedAtS: number;
}

const bootedAtS = (): number => Date.now() / 1000 - uptime();

/**
 * Keeps what a master has sent until the target has it, so that the master never has to buffer for a slow target.
 *
 * It is only a cache: the target's checkpoint says what has been applied. So its files are never synced, and are
 * discarded after a restart of the host, which may have left holes in them.
 */
export class StreamSpool {
  readonly #directory: string;
  readonly #appended = new EventEmitter();
  #state: State | undefined;
  /** The offset of each segment's first byte, in order. */
  #segments: number[] = [];
  #end = 0;
  #file: number | undefined;

  constructor(directory: string) {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const names = readdirSync(directory);
    const state = names.includes(STATE) ? parseState(readFileSync(this.#path(STATE), "utf8")) : undefined;
    const starts = names.flatMap((name) => SEGMENT.exec(name)?.[1] ?? []).map(Number);
    if (state === undefined || starts.length === 0 || !(Math.abs(state.bootedAtS - bootedAtS()) <= BOOT_TOLERANCE_S))
      return;
    this.#segments = starts.sort((one, other) => one - other);
    const ends = starts.map((start) => start + statSync(this.#segmentPath(start)).size);
    if (starts.slice(1).some((start, at) => start !== ends[at])) return;
    this.#state = state;
    this.#end = ends.at(-1) as number;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #segmentPath(start: number): string {
    return this.#path(`stream-${start}`);
  }

  /** Where the master must continue. Undefined if the spool is empty. */
  get position(): Position | undefined {
    return this.#state && { replicationId: this.#state.replicationId, offset: this.#end };
  }

  /** Whether the spool has the stream of this run from the offset on. */
  has(run: string, offset: number): boolean {
    return this.#state?.run === run && (this.#segments[0] as number) <= offset && offset <= this.#end;
  }

  get hasSnapshot(): boolean {
    return statSync(this.#path(SNAPSHOT), { throwIfNoEntry: false }) !== undefined;
  }

  /** Makes the spool count as empty. Its files stay until the next `begin`. */
  forget(): void {
    this.#state = undefined;
  }

  #clear(): void {
    this.close();
    this.#state = undefined;
    rmSync(this.#path(STATE), { force: true });
    for (const name of readdirSync(this.#directory))
      if (name === SNAPSHOT || SEGMENT.test(name)) rmSync(this.#path(name));
  }

  /** Starts an empty stream at a position, after the snapshot if there is one. */
  async begin(run: string, { replicationId, offset }: Position, snapshot?: AsyncIterable<Uint8Array>): Promise<void> {
    this.#clear();
    if (snapshot !== undefined) {
      const file = openSync(this.#path(SNAPSHOT), "w", 0o600);
      try {
        for await (const chunk of snapshot) writeFileSync(file, chunk);
      } finally {
        closeSync(file);
      }
    }
    [this.#segments, this.#end] = [[offset], offset];
    this.#openLast();
    this.#save({ run, replicationId, bootedAtS: bootedAtS() });
  }

  /** After a failover, the stream goes on under another id. */
  continueAs(replicationId: string): void {
    this.#save({ ...(this.#state as State), replicationId });
  }

  #save(state: State): void {
    writeFileSync(this.#path(`${STATE}.new`), JSON.stringify(state));
    renameSync(this.#path(`${STATE}.new`), this.#path(STATE));
    this.#state = state;
  }

  #openLast(): number {
    this.#file ??= openSync(this.#segmentPath(this.#segments.at(-1) as number), "a", 0o600);
    return this.#file;
  }

  append(bytes: Uint8Array): void {
    if (this.#end - (this.#segments.at(-1) as number) >= SEGMENT_BYTES) {
      this.close();
      this.#segments.push(this.#end);
    }
    writeFileSync(this.#openLast(), bytes);
    this.#end += bytes.length;
    this.#appended.emit("bytes");
  }

  snapshot(): AsyncIterable<Uint8Array> {
    return openReadStream(this.#path(SNAPSHOT), READ_BYTES);
  }

  /** Returns the next bytes from an offset on, and waits if there are none yet. */
  async read(offset: number, signal: AbortSignal): Promise<Uint8Array> {
    signal.throwIfAborted();
    while (offset >= this.#end) await once(this.#appended, "bytes", { signal });
    const at = this.#segments.findLastIndex((start) => start <= offset);
    const start = this.#segments[at] as number;
    const bytes = Buffer.allocUnsafe(Math.min(READ_BYTES, (this.#segments[at + 1] ?? this.#end) - offset));
    const file = openSync(this.#segmentPath(start), "r");
    try {
      const count = readSync(file, bytes, 0, bytes.length, offset - start);
      if (count > 0) return bytes.subarray(0, count);
      throw Object.assign(new Error("a file of the stream was truncated"), { syscall: "read" });
    } finally {
      closeSync(file);
    }
  }

  /** Deletes the segments before an offset. */
  release(offset: number): void {
    while ((this.#segments[1] ?? Number.POSITIVE_INFINITY) <= offset)
      rmSync(this.#segmentPath(this.#segments.shift() as number));
  }

  releaseSnapshot(): void {
    rmSync(this.#path(SNAPSHOT), { force: true });
  }

  close(): void {
    const file = this.#file;
    // A failed close also frees the descriptor, which may then belong to another file.
    this.#file = undefined;
    if (file !== undefined) closeSync(file);
  }
}

/** Returns undefined for a file that a power failure has torn. */
function parseState(text: string): State | undefined {
  try {
    return (JSON.parse(text) as State | null) ?? undefined;
  } catch {
    return undefined;
  }
}
