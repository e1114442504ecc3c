import { BumpAllocator } from "../../base/index.ts";

/** Pages share buffers, because allocating a buffer for each page would cost more than filling it. */
const pieces = new BumpAllocator(64 * 1024);

/** Allocates a zeroed page. Memory is never reused, so a view of a page stays valid. */
export const allocatePage = (bytes: number): Uint8Array => pieces.take(bytes);

/** Returns a copy of the page that the caller may modify. */
export const copyOf = (page: Uint8Array): Uint8Array => pieces.copy(page);
