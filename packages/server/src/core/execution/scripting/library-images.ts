import type { Image } from "./instance.ts";

/** An LRU cache of the memory images of function libraries, by SHA-1. */
export class LibraryImages {
  readonly #entries: Map<string, { readonly image: Image; lastUse: number }> = new Map();
  #bytes = 0;
  #uses = 0;

  get(sha: string): Image | undefined {
    const entry = this.#entries.get(sha);
    if (entry !== undefined) entry.lastUse = this.#uses += 1;
    return entry?.image;
  }

  /** The image must not be cached yet. Older ones are evicted until the cache has at most `bytesMax`. */
  add(sha: string, image: Image, bytesMax: number): void {
    this.#entries.set(sha, { image, lastUse: (this.#uses += 1) });
    this.#bytes += image.length;
    if (this.#bytes <= bytesMax) return;
    for (const [name, entry] of [...this.#entries].sort(([, one], [, other]) => one.lastUse - other.lastUse)) {
      if (this.#bytes <= bytesMax) return;
      this.#entries.delete(name);
      this.#bytes -= entry.image.length;
    }
  }
}
