import { Pieces } from "../base/index.ts";

/** Many pages share a buffer: one for each would cost more than what is written to it. */
const pieces = new Pieces(64 * 1024);

/** Zeroes for a page that is about to be written. No byte is given out twice, so whoever has a view of a page may keep it. */
export const roomFor = (bytes: number): Uint8Array => pieces.take(bytes);

/** The same bytes, to be changed. */
export const copyOf = (page: Uint8Array): Uint8Array => pieces.copy(page);
