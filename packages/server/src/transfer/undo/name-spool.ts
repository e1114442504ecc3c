import { appendFileSync, createReadStream } from "node:fs";
import { ByteReader, ByteWriter } from "../../core/base/index.ts";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { decodeFrames, encodeFrame, SIGNATURE } from "../archive/frames.ts";
import type { KeyName } from "../data/index.ts";

const FRAME_BYTES: number = 256 * 1024;

/** Keeps the names of keys in a local file. */
export class NameSpool {
  readonly #path: string;
  #frame: ByteWriter = new ByteWriter();
  #hasFile = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Copies the name into memory, until the next call of `spill`. */
  add({ database, key }: KeyName): void {
    this.#frame.u8(database);
    this.#frame.block(key);
  }

  async spill(): Promise<void> {
    if (this.#frame.length < FRAME_BYTES) return;
    const frame = await encodeFrame(this.#frame.view());
    this.#frame = new ByteWriter();
    await usingDirectory(this.#path, () =>
      appendFileSync(this.#path, this.#hasFile ? frame : Buffer.concat([SIGNATURE, frame])),
    );
    this.#hasFile = true;
  }

  /** Yields all names, in parts of at most `countMax`. No name may be added meanwhile. */
  async *parts(countMax: number): AsyncGenerator<KeyName[]> {
    if (this.#hasFile)
      for await (const frame of decodeFrames(createReadStream(this.#path), this.#path)) yield* partsOf(frame, countMax);
    yield* partsOf(this.#frame.view(), countMax);
  }
}

function* partsOf(frame: Uint8Array, countMax: number): Generator<KeyName[]> {
  for (const input = new ByteReader(frame); input.remaining > 0; ) {
    const names: KeyName[] = [];
    while (input.remaining > 0 && names.length < countMax) names.push({ database: input.u8(), key: input.block() });
    yield names;
  }
}
