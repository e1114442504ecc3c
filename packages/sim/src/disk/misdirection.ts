import { SECTOR_BYTES, type SimFile } from "./file.ts";

export interface WriteLocation {
  readonly path: string;
  readonly position: number;
}

/** A write that the disk stored at the wrong position and reported as successful. It can be undone. */
export class Misdirection {
  readonly #file: SimFile;
  readonly #position: number;
  readonly #bytes: Uint8Array;
  readonly #target: SimFile;
  readonly #at: number;
  readonly #overwritten: Uint8Array;

  /**
   * `where` is a random number that selects the target sector. The write is truncated at the end of the target file.
   */
  constructor(location: WriteLocation, file: SimFile, bytes: Uint8Array, target: SimFile, where: number) {
    this.#file = file;
    this.#position = location.position;
    this.#bytes = bytes;
    this.#target = target;
    const sectors = Math.max(1, Math.floor(target.bytes.length / SECTOR_BYTES));
    this.#at = (where % sectors) * SECTOR_BYTES;
    const fitting = bytes.subarray(0, target.bytes.length - this.#at);
    this.#overwritten = target.bytes.slice(this.#at, this.#at + fitting.length);
    target.bytes.set(fitting, this.#at);
  }

  /** Restores the overwritten bytes and performs the write at its correct position. */
  withdraw(): void {
    this.#target.bytes.set(this.#overwritten, this.#at);
    this.#file.writeDurably(this.#position, this.#bytes);
  }
}
