/**
 * The *durable position* is the number of the newest frame that is known to be durable. Recovery needs it to tell a WAL
 * whose end is corrupt from one that merely ends there. It has a file of its own, because a bad block would take a mark
 * in the WAL together with the frames before it.
 *
 * The file has two blocks, which are written in turn. Each is a lower bound, so a block that is torn, corrupt or stale
 * never makes an intact WAL look corrupt.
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
const FRAME_AT = 16;
const CHECKSUM_AT = 28;

/** Returns a whole block, so that the kernel need not read the page before it writes it. */
export function encodePosition(frame: number): Uint8Array {
  const block = new Uint8Array(BLOCK_BYTES);
  const view = new DataView(block.buffer);
  block.set(MAGIC);
  view.setUint32(VERSION_AT, POSITION_FORMAT_VERSION, true);
  view.setBigUint64(FRAME_AT, BigInt(frame), true);
  view.setUint32(CHECKSUM_AT, crc32(block.subarray(0, CHECKSUM_AT)), true);
  return block;
}

/** Returns undefined if the block is corrupt. */
function decodePosition(path: string, block: Uint8Array): number | undefined {
  if (block.length < BLOCK_BYTES || MAGIC.some((byte, i) => block[i] !== byte)) return undefined;
  const view = new DataView(block.buffer, block.byteOffset, block.byteLength);
  if (view.getUint32(CHECKSUM_AT, true) !== crc32(block.subarray(0, CHECKSUM_AT))) return undefined;
  const version = view.getUint32(VERSION_AT, true);
  if (version === POSITION_FORMAT_VERSION) return Number(view.getBigUint64(FRAME_AT, true));
  const detail = `${path} has format version ${version}; this version of sherd reads ${POSITION_FORMAT_VERSION}.`;
  throw new SherdError("SHERD_DATA_FORMAT", detail);
}

/** The file as an earlier process left it. */
export interface StoredPosition {
  readonly path: string;
  /** Undefined if the file does not exist, as in a directory that only releases before 0.10.0 have used. */
  readonly fileBytes: number | undefined;
  /** The frame number of each block, or undefined if the block cannot be read. */
  readonly blocks: readonly [number | undefined, number | undefined];
  /** The higher of the two, or 0 if there is none. */
  readonly frame: number;
}

/** @throws SherdError SHERD_DATA_FORMAT or SHERD_DISK_READ_FAILED. */
export function readPosition(disk: Disk, directory: string): StoredPosition {
  const path = `${directory}/${POSITION_FILE}`;
  const bytes = disk.readFile(path);
  const blockAt = (at: number): number | undefined =>
    bytes === undefined ? undefined : decodePosition(path, bytes.subarray(at, at + BLOCK_BYTES));
  const blocks = [blockAt(0), blockAt(BLOCK_BYTES)] as const;
  return { path, fileBytes: bytes?.length, blocks, frame: Math.max(blocks[0] ?? 0, blocks[1] ?? 0) };
}

/**
 * Keeps the file up to date in the background. It writes one block per LOG_POSITION_INTERVAL_MS until both have the
 * newest frame. It overwrites the blocks in place, so that it needs no space on a full disk.
 */
export class PositionWriter {
  readonly #env: Env;
  readonly #file: DiskFile;
  /** The frame number that each block has on disk. */
  readonly #blocks: [number, number];
  #frame: number;
  #isWaiting = false;
  #isWriting = false;
  #onSynced: (() => void) | undefined;

  /** Creates the file if it is missing or has another size. The WAL must have the stored frame. */
  constructor(env: Env, disk: Disk, stored: StoredPosition) {
    const { path, fileBytes, blocks, frame } = stored;
    this.#env = env;
    this.#frame = frame;
    if (fileBytes === FILE_BYTES) {
      this.#blocks = [blocks[0] ?? 0, blocks[1] ?? 0];
    } else {
      const bytes = new Uint8Array(FILE_BYTES);
      for (const at of [0, BLOCK_BYTES]) bytes.set(encodePosition(frame), at);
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
    this.#file.write(older * BLOCK_BYTES, [encodePosition(frame)], () => {
      this.#isWriting = false;
      this.#blocks[older] = frame;
      if (!this.#isWaiting || this.#onSynced !== undefined) this.#write();
    });
  }
}
