import { assert, bytesEqual, concatBytes, type SherdError } from "sherd/core/base";
import type { Disk, DiskOperationKind } from "sherd/core/env";
import { Corruption } from "./corruption.ts";
import { SECTOR_BYTES, SimFile } from "./file.ts";
import { Mount } from "./mount.ts";
import { SimOperations } from "./operations.ts";

/** The source of virtual time and randomness. */
export interface SimWorld {
  random32(): number;
  schedule(delayMs: number, event: () => void): void;
}

export interface SimDiskOptions {
  readonly capacityBytes?: number;
  /** The minimum and maximum latency of a request. */
  readonly writeMs?: readonly [number, number];
  readonly readMs?: readonly [number, number];
  readonly createMs?: readonly [number, number];
  /** The monotonic clock of the running process, without its pauses. By default it stands still. */
  readonly clockMs?: () => number;
}

/** The free space that a write batch of the in-memory engine needs. It uses no disk space, but a real engine would. */
const ENGINE_ROOM_BYTES = 16 * 1024;
/** The maximum latency of a slowed request. Anything longer is a hang, which is a separate fault. */
const SLOW_MS_MAX = 12_000;

export type SimRequest = "write" | "read" | "createZeroed" | "writeFile" | "removeFile" | "sync";

/** Thrown if a process uses its disk after `crash`, in order to stop its code. */
export class SimCrashed extends Error {
  override readonly name = "SimCrashed";
}

interface InFlight {
  readonly path: string;
  readonly file: SimFile;
  readonly position: number;
  readonly parts: readonly Uint8Array[];
  readonly bytes: Uint8Array;
}

/** The disk of one simulated host. It outlives processes, and each process gets its own view from `mount`. */
export class SimDisk {
  readonly world: SimWorld;
  readonly operations: SimOperations;
  readonly corruption: Corruption;
  /** May be changed at any time. */
  capacityBytes: number;
  /** Called before a request takes effect. If the hook calls `crash`, the request throws `SimCrashed`. */
  beforeRequest: ((request: SimRequest, path: string) => void) | undefined;
  /** Makes the next write or read fail, whichever component issues it. */
  failNext: { write: boolean; read: boolean } = { write: false, read: false };
  /** Called before the disk reports an error. */
  onError: ((code: "SHERD_DISK_WRITE_FAILED" | "SHERD_DISK_READ_FAILED" | "SHERD_DISK_FULL") => void) | undefined;
  /** Returns the size of the engine's files. */
  engineBytes: () => number = () => 0;
  #slowFactor = 1;
  readonly #slowRequests: Set<() => void> = new Set();
  readonly #times: Required<Pick<SimDiskOptions, "writeMs" | "readMs" | "createMs">>;
  readonly #files = new Map<string, SimFile>();
  readonly #directories = new Set<string>();
  readonly #inFlight = new Set<InFlight>();
  readonly #creating = new Map<string, number>();
  #withheld: (() => void)[] | undefined;
  #incarnation = 0;

  constructor(world: SimWorld, options: SimDiskOptions = {}) {
    this.world = world;
    this.operations = new SimOperations((delayMs, event) => world.schedule(delayMs, event));
    this.corruption = new Corruption(this.#files, options.clockMs ?? (() => 0));
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.#times = {
      writeMs: options.writeMs ?? [0.1, 1],
      readMs: options.readMs ?? [0.02, 0.2],
      createMs: options.createMs ?? [5, 50],
    };
  }

  /** Changes whenever a process mounts the disk or crashes. */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** Returns the disk of a new process, which `fatal` terminates. The caller must crash the previous process first. */
  mount(fatal: (error: SherdError) => never): Disk {
    this.#incarnation += 1;
    this.corruption.undoUndetectable();
    return new Mount(this, this.#incarnation, fatal);
  }

  /**
   * Crashes the mounted process, so that none of its requests completes.
   * - "power": any sectors of the writes in flight may reach the disk, and unsynced data is partly lost.
   * - "process": the page cache survives. Writes in flight may be visible, but are not durable until they are synced.
   */
  crash(kind: "power" | "process" = "power"): void {
    this.#incarnation += 1;
    this.#withheld = undefined;
    this.#slowRequests.clear();
    this.operations.crash();
    for (const write of this.#inFlight) this.corruption.onWritten(write);
    this.corruption.onCrash();
    for (const { file, position, bytes } of this.#inFlight) {
      if (kind === "power") file.writeTorn(position, bytes, this.world);
      else file.writeUnsynced(position, bytes, this.world);
      file.writing = false;
    }
    this.#inFlight.clear();
    for (const [path, bytes] of this.#creating) {
      const made = this.world.random32() % (Math.floor(bytes / SECTOR_BYTES) + 2);
      if (made > 0) this.#files.set(path, new SimFile(new Uint8Array((made - 1) * SECTOR_BYTES), false));
    }
    this.#creating.clear();
    if (kind === "power") this.#losePower();
  }

  /** Withholds the completion of current and future requests until `resume`. */
  hang(): void {
    this.#withheld ??= [];
  }

  resume(): void {
    const withheld = this.#withheld ?? [];
    this.#withheld = undefined;
    for (const event of withheld) event();
  }

  /** Whether the disk hangs, or slowed requests are still in flight. */
  get late(): boolean {
    return this.#withheld !== undefined || this.#slowRequests.size > 0 || this.operations.isLate;
  }

  get isHung(): boolean {
    return this.#withheld !== undefined;
  }

  /** Whether a fault delays any requests, present or future. */
  get isSlow(): boolean {
    const { delays, isLate } = this.operations;
    return this.#slowFactor > 1 || this.#slowRequests.size > 0 || delays.size > 0 || isLate;
  }

  /** Multiplies the latency of future requests. Setting it to 1 also completes the slowed requests in flight. */
  set slowFactor(times: number) {
    this.#slowFactor = times;
    if (times === 1) for (const complete of this.#slowRequests) this.world.schedule(0, complete);
  }

  /** Schedules the completion of a request, subject to slowdowns and hangs. Without `kind`, it is a step of the engine. */
  request(delayMs: number, done: () => void, kind?: DiskOperationKind): void {
    const event = kind === undefined ? this.operations.beginEngineStep(done) : this.operations.begin(kind, done);
    const answer = (): void => {
      if (this.#withheld === undefined) event();
      else this.#withheld.push(event);
    };
    if (this.#slowFactor === 1) return this.world.schedule(delayMs, answer);
    const complete = (): void => {
      if (this.#slowRequests.delete(complete)) answer();
    };
    this.#slowRequests.add(complete);
    this.world.schedule(Math.min(delayMs * this.#slowFactor, SLOW_MS_MAX), complete);
  }

  /** Consumes a pending `failNext`. Returns whether the current request must fail. */
  takeFailure(what: "write" | "read"): boolean {
    if (!this.failNext[what]) return false;
    this.failNext[what] = false;
    this.onError?.(what === "write" ? "SHERD_DISK_WRITE_FAILED" : "SHERD_DISK_READ_FAILED");
    return true;
  }

  /** Returns the error with which a write of the in-memory engine fails, if any. */
  takeEngineFailure(): "SHERD_DISK_FULL" | "SHERD_DISK_WRITE_FAILED" | undefined {
    if (this.takeFailure("write")) return "SHERD_DISK_WRITE_FAILED";
    if (this.freeBytes >= ENGINE_ROOM_BYTES) return undefined;
    this.onError?.("SHERD_DISK_FULL");
    return "SHERD_DISK_FULL";
  }

  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes());
  }

  /** Replaces the disk with an empty one. No process may be running. */
  replace(): void {
    this.#files.clear();
    this.#directories.clear();
  }

  // --- Direct access for tests and faults, which bypasses the process

  paths(): string[] {
    return [...this.#files.keys()].sort();
  }

  /** Returns the file's own buffer. Modifying it modifies the file. */
  bytes(path: string): Uint8Array {
    return this.file(path).bytes;
  }

  flipBit(path: string, position: number, bit: number = this.world.random32() % 8): void {
    const bytes = this.file(path).bytes;
    bytes[position] = (bytes[position] as number) ^ (1 << bit);
  }

  put(path: string, bytes: Uint8Array): void {
    this.adopt(path, bytes.slice());
  }

  /** Like `put`, but the bytes become the file's own buffer. */
  adopt(path: string, bytes: Uint8Array): void {
    this.#files.set(path, new SimFile(bytes, true, this.#files.get(path)));
  }

  lose(path: string): void {
    this.#files.delete(path);
  }

  usedBytes(): number {
    let bytes = this.engineBytes();
    for (const file of this.#files.values()) bytes += file.bytes.length;
    for (const creating of this.#creating.values()) bytes += creating;
    return bytes;
  }

  // --- For Mount

  enter(incarnation: number, request: SimRequest, path: string): void {
    this.check(incarnation);
    this.beforeRequest?.(request, path);
    this.check(incarnation);
  }

  check(incarnation: number): void {
    if (incarnation !== this.#incarnation) throw new SimCrashed("the process that mounted this disk has ended");
  }

  file(path: string): SimFile {
    const file = this.#files.get(path);
    assert(file !== undefined, `the file ${path} exists`);
    return file;
  }

  has(path: string): boolean {
    return this.#files.has(path);
  }

  list(directory: string): string[] {
    const prefix = directory === "" ? "" : `${directory}/`;
    const names = new Set<string>();
    for (const path of [...this.#files.keys(), ...this.#directories]) {
      if (path.startsWith(prefix) && path !== directory) names.add(path.slice(prefix.length).split("/")[0] as string);
    }
    return [...names].sort();
  }

  makeDirectory(directory: string): void {
    this.#directories.add(directory);
  }

  sync(path: string): void {
    const file = this.#files.get(path);
    if (file !== undefined) {
      file.sync();
      return;
    }
    const prefix = path === "" ? "" : `${path}/`;
    for (const [name, other] of this.#files) if (name.startsWith(prefix)) other.nameDurable = true;
  }

  write(
    incarnation: number,
    path: string,
    position: number,
    parts: readonly Uint8Array[],
    done: () => void,
    failed: () => void,
  ): void {
    const file = this.file(path);
    assert(!file.writing, "one write of a file at a time");
    const bytes = concatBytes(parts);
    assert(position + bytes.length <= file.bytes.length, "the simulated disk has no growing files");
    const write: InFlight = { path, file, position, parts, bytes };
    const fails = this.takeFailure("write");
    file.writing = true;
    this.#inFlight.add(write);
    this.corruption.onWriteBegun(path);
    this.#later(incarnation, "WAL write", this.#times.writeMs, () => {
      assert(bytesEqual(concatBytes(parts), bytes), "bytes in flight to the disk are not modified");
      this.#inFlight.delete(write);
      file.writing = false;
      if (fails) {
        file.writeUnsynced(position, bytes, this.world);
        this.corruption.onWritten(write);
        return failed();
      }
      this.corruption.complete(write);
      done();
    });
  }

  read(
    incarnation: number,
    path: string,
    position: number,
    length: number,
    done: (bytes: Uint8Array) => void,
    failed: () => void,
  ): void {
    const fails = this.takeFailure("read");
    const { bytes } = this.file(path);
    this.#later(incarnation, "WAL read", this.#times.readMs, () =>
      fails ? failed() : done(bytes.slice(position, position + length)),
    );
  }

  createZeroed(
    incarnation: number,
    path: string,
    bytes: number,
    done: (whole: boolean) => void,
    full: () => void,
  ): () => void {
    assert(!this.#files.has(path), `${path} is a new file`);
    const made = Math.min(bytes, this.freeBytes);
    if (made < bytes) this.onError?.("SHERD_DISK_FULL");
    this.#creating.set(path, made);
    let wanted = true;
    this.#later(incarnation, "WAL write", this.#times.createMs, () => {
      this.#creating.delete(path);
      if (made < bytes) {
        // Leave a file as large as the free space allowed. The process is about to exit.
        this.#files.set(path, new SimFile(new Uint8Array(made), false));
        return full();
      }
      // A cancelled creation leaves a file of half the size.
      this.#files.set(path, new SimFile(new Uint8Array(wanted ? bytes : bytes >>> 1), wanted));
      done(wanted);
    });
    return () => {
      wanted = false;
    };
  }

  /** Completes a request that has no latency of its own. */
  soon(incarnation: number, done: () => void): void {
    this.request(0, () => incarnation === this.#incarnation && done(), "file system call");
  }

  later(incarnation: number, done: () => void): void {
    this.#later(incarnation, "file system call", this.#times.readMs, done);
  }

  #later(
    incarnation: number,
    kind: DiskOperationKind,
    [shortestMs, longestMs]: readonly [number, number],
    event: () => void,
  ): void {
    const delayMs = shortestMs + ((longestMs - shortestMs) * this.world.random32()) / 2 ** 32;
    const complete = (): void => {
      if (incarnation === this.#incarnation) event();
    };
    this.request(delayMs, complete, kind);
  }

  #losePower(): void {
    for (const [path, file] of this.#files) {
      file.losePower(this.world);
      if (!file.nameDurable && this.world.random32() % 2 === 0) this.#files.delete(path);
      else file.nameDurable = true;
    }
  }
}
