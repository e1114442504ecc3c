import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SherdError } from "../../../core/base/index.ts";
import { holeOf, isHole } from "./holes.ts";

type Rows = readonly (readonly Uint8Array[])[];

const LENGTH_BYTES = 4;

const storedBytesOf = (part: Uint8Array): number => (isHole(part) ? 0 : part.length);

/**
 * A temporary file that holds the chunks of one large value. It is unlinked as soon as it is open, so its space is
 * freed however the process ends. Each row is stored as the number of its parts, followed by each part's length and
 * bytes. A hole has only its length, which is negated.
 */
export class Spool {
  readonly #lengths: number[] = [];
  #file: number | undefined;

  constructor() {
    const path = join(tmpdir(), `sherd-value-${randomUUID()}`);
    this.#file = withAdvice(() => {
      const file = openSync(path, "wx+", 0o600);
      unlinkSync(path);
      return file;
    });
  }

  append(rows: Rows): void {
    const bytes = encode(rows);
    withAdvice(() => {
      for (let at = 0; at < bytes.length; ) at += writeSync(this.#file as number, bytes, at);
    });
    this.#lengths.push(bytes.length);
  }

  *read(): Generator<Rows> {
    let position = 0;
    for (const length of this.#lengths) {
      const bytes = Buffer.allocUnsafe(length);
      withAdvice(() => {
        for (let at = 0; at < length; ) {
          const count = readSync(this.#file as number, bytes, at, length - at, position + at);
          if (count === 0) throw new Error("the file is shorter than what was written");
          at += count;
        }
      });
      position += length;
      yield decode(bytes);
    }
  }

  close(): void {
    const file = this.#file;
    // A failed close also frees the descriptor, which may then belong to another file.
    this.#file = undefined;
    if (file !== undefined) withAdvice(() => closeSync(file));
  }
}

function withAdvice<T>(body: () => T): T {
  try {
    return body();
  } catch (cause) {
    const detail = `A large value needs a temporary file in ${tmpdir()}: ${(cause as Error).message}. Set TMPDIR to a writable directory with space for the largest values.`;
    throw new SherdError("SHERD_EXPORT_FILE", detail, { cause });
  }
}

function encode(rows: Rows): Buffer {
  let length = 0;
  for (const row of rows) length += row.reduce((sum, part) => sum + LENGTH_BYTES + storedBytesOf(part), LENGTH_BYTES);
  const bytes = Buffer.allocUnsafe(length);
  let at = 0;
  for (const row of rows) {
    at = bytes.writeUInt32LE(row.length, at);
    for (const part of row) {
      at = bytes.writeInt32LE(isHole(part) ? -part.length : part.length, at);
      if (isHole(part)) continue;
      bytes.set(part, at);
      at += part.length;
    }
  }
  return bytes;
}

function decode(bytes: Buffer): Rows {
  const rows: Uint8Array[][] = [];
  for (let at = 0; at < bytes.length; ) {
    const row: Uint8Array[] = [];
    const parts = bytes.readUInt32LE(at);
    at += LENGTH_BYTES;
    while (row.length < parts) {
      const start = at + LENGTH_BYTES;
      const length = bytes.readInt32LE(at);
      at = start + Math.max(0, length);
      row.push(length < 0 ? holeOf(-length) : bytes.subarray(start, at));
    }
    rows.push(row);
  }
  return rows;
}
