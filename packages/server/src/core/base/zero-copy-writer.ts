import { ByteWriter } from "./bytes.ts";

/** Below this size, copying a value is faster than writing it out as a separate part. */
export const REFERENCED_BYTES_MIN: number = 16 * 1024;

/**
 * A writer that references large values instead of copying them, for vectored writes. Copying 8 MiB takes 2 ms, and
 * many times longer if the target memory has never been touched. The caller must never modify a value that it has
 * passed to the writer.
 */
export class ZeroCopyWriter extends ByteWriter {
  readonly #referencedBytesMin: number;
  /** The referenced values, each with its insertion offset in the writer's own buffer. */
  #referenced: { readonly at: number; readonly bytes: Uint8Array }[] | undefined;
  #referencedBytes = 0;

  constructor(capacity?: number, referencedBytesMin: number = REFERENCED_BYTES_MIN) {
    super(capacity);
    this.#referencedBytesMin = referencedBytesMin;
  }

  /** The total length, including referenced values. It is therefore not an offset into `raw`. */
  override get length(): number {
    return super.length + this.#referencedBytes;
  }

  override reset(): void {
    super.reset();
    this.#referenced = undefined;
    this.#referencedBytes = 0;
  }

  override bytes(value: Uint8Array): void {
    if (value.length < this.#referencedBytesMin) return super.bytes(value);
    this.#referenced ??= [];
    this.#referenced.push({ at: super.length, bytes: value });
    this.#referencedBytes += value.length;
  }

  /** Returns everything that was written, in order. The parts are views, and are valid as long as `view()` is. */
  parts(): Uint8Array[] {
    const own = this.view();
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { at, bytes } of this.#referenced ?? []) {
      if (at > from) parts.push(own.subarray(from, at));
      parts.push(bytes);
      from = at;
    }
    if (own.length > from) parts.push(own.subarray(from));
    return parts;
  }
}
