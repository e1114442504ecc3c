/**
 * The *durable position* is the number of the newest frame that is known to be durable. Recovery needs it to tell a WAL
 * whose end is corrupt from one that merely ends there. It has a file of its own, because a bad block would take a mark
 * in the WAL together with the frames before it.
 *
 * The file has two blocks, which are written in turn. Each is a lower bound, so a block that is torn, corrupt or stale
 * never makes an intact WAL look corrupt.
 *
 * A block also has the boot counter of the process that wrote it. That reveals an identity file that reads as its old
 * contents, with which a node would use the ids of its earlier requests again.
 */

import { assert, crc32, SherdError } from "../../base/index.ts";
import type { Disk, DiskFile, Env } from "../../env/index.ts";
import { LOG_POSITION_INTERVAL_MS } from "./limits.ts";

export const POSITION_FILE = "position";
const POSITION_FORMAT_VERSION = 1;
const BLOCK_BYTES = 4_096;
const FILE_BYTES: number = 2 * BLOCK_BYTES;
/** "sherdpos" */
const MAGIC: Uint8Array = new Uint8Array([0x73, 0x68, 0x65, 0x72, 0x64, 0x70, 0x6f, 0x73]);
const VERSION_AT = 8;
const BOOT_COUNTER_AT = 12;
const FRAME_AT = 16;
const CHECKSUM_AT = 28;

interface Block {
  readonly frame: number;
  readonly bootCounter: number;
}

/** Returns a whole block, so that the kernel need not read the page before it writes it. */
export function encodePosition({ frame, bootCounter }: Block): Uint8Array {
  const block = new Uint8Array(BLOCK_BYTES);
  const view = new DataView(block.buffer);
  block.set(MAGIC);
  view.setUint32(VERSION_AT, POSITION_FORMAT_VERSION, true);
  view.setUint32(BOOT_COUNTER_AT, bootCounter, true);
  view.setBigUint64(FRAME_AT, BigInt(frame), true);
  view.setUint32(CHECKSUM_AT, crc32(block.subarray(0, CHECKSUM_AT)), true);
  return block;
}

/** Returns undefined if the block is corrupt. */
function decodePosition(path: string, block: Uint8Array): Block | undefined {
  if (block.length < BLOCK_BYTES || MAGIC.some((byte, i) => block[i] !== byte)) return undefined;
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  if (view.getUint32(CHECKSUM_AT, true) !== crc32(block.subarray(0, CHECKSUM_AT))) return undefined;
  const version = view.getUint32(VERSION_AT, true);
  if (version === POSITION_FORMAT_VERSION) {
    return { frame: Number(view.getBigUint64(FRAME_AT, true)), bootCounter: view.getUint32(BOOT_COUNTER_AT, true) };
  }
  const detail = `${path} has format version ${version}; this version of sherd reads ${POSITION_FORMAT_VERSION}.`;
  throw new SherdError("SHERD_DATA_FORMAT", detail);
}

/** The file as an earlier process left it. `frame` and `bootCounter` are the highest of its blocks, or 0. */
export interface StoredPosition extends Block {
  readonly path: string;
  /** Undefined if the file does not exist, as in a directory that only releases before 0.10.0 have used. */
  readonly fileBytes: number | undefined;
  /** The frame number of each block, or undefined if the block cannot be read. */
  readonly blocks: readonly [number | undefined, number | undefined];
}

/** @throws SherdError SHERD_DATA_FORMAT or SHERD_DISK_READ_FAILED. */
export function readPosition(disk: Disk, directory: string): StoredPosition {
  const path = `${directory}/${POSITION_FILE}`;
  const bytes = disk.readFile(path);
  const blockAt = (at: number): Block | undefined =>
    bytes === undefined ? undefined : decodePosition(path, bytes.subarray(at, at + BLOCK_BYTES));
  const [first, second] = [blockAt(0), blockAt(BLOCK_BYTES)];
  return {
    path,
    fileBytes: bytes?.length,
    blocks: [first?.frame, second?.frame],
    frame: Math.max(first?.frame ?? 0, second?.frame ?? 0),
    bootCounter: Math.max(first?.bootCounter ?? 0, second?.bootCounter ?? 0),
  };
}

/**
 * Keeps the file up to date in the background. It writes one block per LOG_POSITION_INTERVAL_MS until both have the
 * newest frame. It overwrites the blocks in place, so that it needs no space on a full disk.
 */
export class PositionWriter {
  readonly #env: Env;
  readonly #file: DiskFile;
  readonly #bootCounter: number;
  /** The frame number that each block has on disk. */
  readonly #blocks: [number, number];
  #frame: number;
  #isWaiting = false;
  #isWriting = false;
  #onSynced: (() => void) | undefined;

  /** Creates the file if it is missing or has another size. The WAL must have the stored frame. */
  constructor(env: Env, disk: Disk, stored: StoredPosition, bootCounter: number) {
    const { path, fileBytes, blocks, frame } = stored;
    this.#env = env;
    this.#bootCounter = bootCounter;
    this.#frame = frame;
    if (fileBytes === FILE_BYTES) {
      this.#blocks = [blocks[0] ?? 0, blocks[1] ?? 0];
    } else {
      const bytes = new Uint8Array(FILE_BYTES);
      for (const at of [0, BLOCK_BYTES]) bytes.set(encodePosition(stored), at);
      disk.writeFile(path, bytes);
      this.#blocks = [frame, frame];
    }
    this.#file = disk.open(path);
  }

  /** Call this only after the frame's write has completed. Otherwise a torn write would look like corruption. */
  advance(frame: number): void {
    this.#frame = frame;
    if (!this.#isWaiting) this.#wait();
  }

  /** Writes both blocks without a delay, and calls `done` when they have the newest frame. */
  sync(done: () => void): void {
    assert(this.#onSynced === undefined, "the position is synced by one caller at a time");
    this.#onSynced = done;
    this.#write();
  }

  /** Call this only after `sync` has completed. */
  close(): void {
    this.#file.close();
  }

  get #isBehind(): boolean {
    return Math.min(this.#blocks[0], this.#blocks[1]) < this.#frame;
  }

  #wait(): void {
    this.#isWaiting = true;
    this.#env.setTimer(LOG_POSITION_INTERVAL_MS, () => {
      this.#isWaiting = false;
      this.#write();
    });
  }

  #write(): void {
    if (this.#isWriting) return;
    if (!this.#isBehind) {
      const done = this.#onSynced;
      this.#onSynced = undefined;
      done?.();
      return;
    }
    const frame = this.#frame;
    const older = this.#blocks[0] <= this.#blocks[1] ? 0 : 1;
    this.#isWriting = true;
    // The next interval begins now, so that the duration of this write does not add to it.
    if (!this.#isWaiting) this.#wait();
    this.#file.write(older * BLOCK_BYTES, [encodePosition({ frame, bootCounter: this.#bootCounter })], () => {
      this.#isWriting = false;
      this.#blocks[older] = frame;
      if (!this.#isWaiting || this.#onSynced !== undefined) this.#write();
    });
  }
}
