import { BLOCK_BYTES } from "./bad-block.ts";
import type { SimWorld } from "./disk.ts";

/** The unit that the disk writes atomically. */
export const SECTOR_BYTES = 512;
/** The number of earlier versions that are kept of each block. */
const VERSIONS_MAX = 3;

/** One file: its visible contents, and the old contents that a power failure may restore. */
export class SimFile {
  bytes: Uint8Array;
  /** Whether the file's directory entry is synced. */
  nameDurable: boolean;
  /** The durable contents of the sectors whose visible contents are not yet durable. */
  readonly #unsynced = new Map<number, Uint8Array>();
  /** The intact value of each corrupt byte, by its position. */
  readonly #intact = new Map<number, number>();
  /** Earlier contents of the blocks, by their positions, oldest first. */
  readonly #versions: Map<number, Uint8Array[]>;
  writing = false;

  /** A file that replaces another one may get its blocks, and so has their contents as old contents. */
  constructor(bytes: Uint8Array, nameDurable: boolean, replaced?: SimFile) {
    this.bytes = bytes;
    this.nameDurable = nameDurable;
    if (replaced !== undefined) replaced.#keepVersions(0, replaced.bytes.length);
    this.#versions = replaced === undefined ? new Map() : replaced.#versions;
  }

  /** Changes durable bytes without a write. */
  damage(position: number, bytes: Uint8Array): void {
    for (const [offset, byte] of bytes.entries()) {
      const at = position + offset;
      const intact = this.#intact.get(at) ?? (this.bytes[at] as number);
      if (byte === intact) this.#intact.delete(at);
      else this.#intact.set(at, intact);
      this.bytes[at] = byte;
    }
  }

  isDamaged(position = 0, length: number = this.bytes.length): boolean {
    return [...this.#intact.keys()].some((at) => at >= position && at < position + length);
  }

  /** Undoes the damage in a range. */
  repair(position: number, length: number): void {
    for (const [at, intact] of this.#intact) {
      if (at < position || at >= position + length) continue;
      this.bytes[at] = intact;
      this.#intact.delete(at);
    }
  }

  /** Returns an earlier version of the block at this position, which the number `choice` selects. */
  oldContents(position: number, choice: number): Uint8Array {
    const versions = this.#versions.get(position) ?? [];
    return versions[choice % versions.length] ?? new Uint8Array(0);
  }

  /**
   * Remembers the blocks that a write will change. An append to a block does not displace its oldest version, which has
   * the zeros of a new file, or an earlier use of a recycled one.
   */
  #keepVersions(position: number, length: number): void {
    for (let at = position - (position % BLOCK_BYTES); at < position + length; at += BLOCK_BYTES) {
      const versions = this.#versions.get(at) ?? [];
      const block = this.bytes.subarray(at, at + BLOCK_BYTES);
      const [dropped] = versions.length < VERSIONS_MAX ? [] : versions.splice(at < position ? 1 : 0, 1);
      const copy = dropped?.length === block.length ? dropped : new Uint8Array(block.length);
      copy.set(block);
      this.#versions.set(at, [...versions, copy]);
    }
  }

  writeDurably(position: number, bytes: Uint8Array): void {
    this.#keepVersions(position, bytes.length);
    this.repair(position, bytes.length);
    this.bytes.set(bytes, position);
    for (const sector of sectors(position, bytes.length)) this.#unsynced.delete(sector);
  }

  /** Applies the write of a killed process: all sectors or a prefix of them become visible, and none is durable. */
  writeUnsynced(position: number, bytes: Uint8Array, world: SimWorld): void {
    const touched = sectors(position, bytes.length);
    const written = world.random32() % 2 === 0 ? touched.length : world.random32() % (touched.length + 1);
    for (const sector of touched.slice(0, written)) {
      if (!this.#unsynced.has(sector)) this.#unsynced.set(sector, this.#sector(sector).slice());
      this.#writeSector(sector, position, bytes);
    }
  }

  /** Applies a write that a power failure interrupted: any subset of its sectors reaches the disk. */
  writeTorn(position: number, bytes: Uint8Array, world: SimWorld): void {
    for (const sector of sectors(position, bytes.length)) {
      if (world.random32() % 2 === 0) this.#writeSector(sector, position, bytes);
    }
  }

  losePower(world: SimWorld): void {
    for (const [sector, durable] of this.#unsynced) {
      if (world.random32() % 2 === 0) this.#sector(sector).set(durable);
    }
    this.#unsynced.clear();
  }

  sync(): void {
    this.#unsynced.clear();
  }

  #sector(sector: number): Uint8Array {
    return this.bytes.subarray(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES);
  }

  #writeSector(sector: number, position: number, bytes: Uint8Array): void {
    const from = Math.max(sector * SECTOR_BYTES, position);
    const to = Math.min((sector + 1) * SECTOR_BYTES, position + bytes.length);
    this.repair(from, to - from);
    this.bytes.set(bytes.subarray(from - position, to - position), from);
  }
}

function sectors(position: number, length: number): number[] {
  const touched: number[] = [];
  for (let at = Math.floor(position / SECTOR_BYTES); at * SECTOR_BYTES < position + length; at += 1) touched.push(at);
  return touched;
}
