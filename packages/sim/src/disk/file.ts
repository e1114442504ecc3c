import type { SimWorld } from "./disk.ts";

/** The unit that the disk writes atomically. */
export const SECTOR_BYTES = 512;

/** One file: its visible contents, and the old contents that a power failure may restore. */
export class SimFile {
  bytes: Uint8Array;
  /** Whether the file's directory entry is synced. */
  nameDurable: boolean;
  /** The durable contents of the sectors whose visible contents are not yet durable. */
  readonly #unsynced = new Map<number, Uint8Array>();
  writing = false;

  constructor(bytes: Uint8Array, nameDurable: boolean) {
    this.bytes = bytes;
    this.nameDurable = nameDurable;
  }

  writeDurably(position: number, bytes: Uint8Array): void {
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
    this.bytes.set(bytes.subarray(from - position, to - position), from);
  }
}

function sectors(position: number, length: number): number[] {
  const touched: number[] = [];
  for (let at = Math.floor(position / SECTOR_BYTES); at * SECTOR_BYTES < position + length; at += 1) touched.push(at);
  return touched;
}
