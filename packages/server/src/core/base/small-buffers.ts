const KIB = 1024;

/** Gives out the bytes of one piece of memory after the other, none twice. */
export class Pieces {
  readonly #pieceBytes: number;
  #piece: ArrayBuffer;
  #taken = 0;

  constructor(pieceBytes: number) {
    this.#pieceBytes = pieceBytes;
    this.#piece = new ArrayBuffer(pieceBytes);
  }

  /** All zero. More than a quarter of a piece has a buffer of its own. */
  take(length: number): Uint8Array<ArrayBuffer> {
    if (length * 4 > this.#pieceBytes) return new Uint8Array(length);
    if (this.#taken + length > this.#pieceBytes) {
      this.#piece = new ArrayBuffer(this.#pieceBytes);
      this.#taken = 0;
    }
    const at = this.#taken;
    this.#taken = at + length;
    return new Uint8Array(this.#piece, at, length);
  }

  copy(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }
}

/** Two sizes, because whoever keeps a part of a piece keeps the piece. */
const short = new Pieces(8 * KIB);
const long = new Pieces(32 * KIB);
const piecesFor = (length: number): Pieces => (length < KIB / 2 ? short : long);

/**
 * New bytes, all zero. Small ones lie beside each other in a piece of memory: an allocation of their own costs more than all that is then
 * written there. For what lives shortly.
 */
export const smallBytes = (length: number): Uint8Array<ArrayBuffer> => piecesFor(length).take(length);

/** The same bytes in such memory. */
export const smallCopy = (bytes: Uint8Array): Uint8Array<ArrayBuffer> => piecesFor(bytes.length).copy(bytes);
