import { BumpAllocator } from "../../base/index.ts";

/** Pages share buffers, because allocating a buffer for each page would cost more than filling it. */
const pieces = new BumpAllocator(64 * 1024);

/** A smaller page would not be worth a buffer of its own. */
const SEPARATE_BYTES_MIN = 256;
/** More than a split allocates before it buffers a page. */
const SEPARATE_PAGES = 16;
let separatePagesLeft = 0;

/**
 * Gives the next pages buffers of their own. One page that is in use keeps a whole shared buffer alive, so a command
 * that holds thousands of pages would also hold all their earlier versions.
 */
export function separateNextPages(): void {
  separatePagesLeft = SEPARATE_PAGES;
}

function takesOwnBuffer(bytes: number): boolean {
  if (separatePagesLeft === 0 || bytes < SEPARATE_BYTES_MIN) return false;
  separatePagesLeft -= 1;
  return true;
}

/** Allocates a zeroed page. Memory is never reused, so a view of a page stays valid. */
export const allocatePage = (bytes: number): Uint8Array =>
  takesOwnBuffer(bytes) ? new Uint8Array(bytes) : pieces.take(bytes);

/** Returns a copy of the page that the caller may modify. */
export const copyOf = (page: Uint8Array): Uint8Array =>
  takesOwnBuffer(page.length) ? new Uint8Array(page) : pieces.copy(page);
