import { Mutex } from "async-mutex";
import type { Extras } from "../extras/extras.ts";
import { CHUNK_BYTES, UNSPOOLED_BYTES_MAX } from "../limits.ts";
import { type DataRecord, LeftOut, type LeftOutKey, type Sink } from "../record.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { extentsOf } from "../values/holes.ts";
import { asSparse, ChunkedValue, disposeValue, firstPart } from "../values/value.ts";
import { footerLine, functionLine, headerLine, indexLine, leftOutLine, scriptLine, userLine, VERSION } from "./line.ts";
import { LineBuffer } from "./line-buffer.ts";

type Write = (bytes: string | Uint8Array) => Promise<void>;

/** Writes an export as JSON lines. */
export async function writeLines(
  write: Write,
  fill: (sink: Sink) => Promise<void>,
  extras: Extras,
): Promise<{ readonly keys: number; readonly leftOut: LeftOut }> {
  const sections = new SectionWriter(write, extras);
  await write(headerLine(VERSION.plain, 0, new Date(), extras));
  await fill(sections);
  await sections.end();
  return { keys: sections.keys, leftOut: sections.leftOut };
}

/** Writes lines, and starts a new section when a line needs another database or a higher version. */
class SectionWriter implements Sink {
  keys = 0;
  readonly leftOut: LeftOut = new LeftOut();
  readonly #write: Write;
  /** Its lists may grow until the end. */
  readonly #extras: Extras;
  #writtenIndexes = 0;
  /** Keeps the lines of a chunked value together. */
  readonly #mutex: Mutex = new Mutex();
  #lastBatchBytes = 0;
  #section = { version: VERSION.plain as number, database: 0, keys: 0, leftOut: new LeftOut() };

  constructor(write: Write, extras: Extras) {
    this.#extras = extras;
    this.#write = write;
  }

  async take(records: readonly DataRecord[]): Promise<void> {
    let written = Promise.resolve();
    await this.#mutex.runExclusive(async () => {
      const lines = new LineBuffer(this.#lastBatchBytes);
      lines.addText(this.#newIndexLines());
      for (const record of records) {
        const { value, database } = record;
        const sparse = asSparse(value);
        if (sparse === undefined && value instanceof ChunkedValue && TRANSFER_TYPES[value.type].module !== undefined)
          lines.addText(this.#enter(VERSION.modules, database));
        if (sparse !== undefined) await this.#addSparse(lines, record, sparse);
        else if (value instanceof ChunkedValue && value.cost + value.holeBytes > UNSPOOLED_BYTES_MAX) {
          await this.#addChunked(lines, record, value);
        } else {
          lines.addText(this.#enter(database === 0 ? VERSION.plain : VERSION.databases, database));
          lines.addRecord(record);
        }
        if (lines.length > UNSPOOLED_BYTES_MAX) await this.#write(lines.take());
        disposeValue(value);
        this.#section.keys += 1;
        this.keys += 1;
      }
      this.#lastBatchBytes = Math.min(lines.length, CHUNK_BYTES);
      // The stream keeps the order, so the next batch need not wait for this write.
      written = this.#write(lines.take());
    });
    await written;
  }

  async #addChunked(lines: LineBuffer, record: DataRecord, value: ChunkedValue): Promise<void> {
    // With its holes written out, a chunk could be too long for a line.
    const hasHoles = value.holeBytes > 0;
    lines.addText(this.#enter(VERSION.chunks, record.database));
    lines.addChunkedKey(record, value.type, hasHoles ? value.count : value.chunkCount);
    let number = 0;
    for (const chunk of hasHoles ? value.map((item) => [item]) : value.chunks()) {
      lines.addChunk(++number, value.type, chunk);
      if (lines.length >= CHUNK_BYTES) await this.#write(lines.take());
    }
  }

  async #addSparse(lines: LineBuffer, record: DataRecord, value: ChunkedValue): Promise<void> {
    let [count, number] = [0, 0];
    for (const _ of extentsOf(value.map(firstPart))) count += 1;
    lines.addText(this.#enter(VERSION.sparse, record.database));
    lines.addChunkedKey(record, value.type, count);
    for (const { zeros, bytes } of extentsOf(value.map(firstPart))) {
      lines.addChunk(++number, value.type, [[bytes]], zeros);
      if (lines.length >= CHUNK_BYTES) await this.#write(lines.take());
    }
  }

  leaveOut(key: LeftOutKey): Promise<void> {
    return this.#mutex.runExclusive(() => {
      const text = this.#enter(VERSION.chunks, this.#section.database) + leftOutLine(key);
      this.#section.leftOut.add(key);
      this.leftOut.add(key);
      return this.#write(text);
    });
  }

  /** The definitions precede the keys, so that an import can create the indexes first. */
  #newIndexLines(): string {
    const added = this.#extras.indexes.slice(this.#writtenIndexes);
    this.#writtenIndexes += added.length;
    return added.map((index) => this.#enter(VERSION.indexes, 0) + indexLine(index)).join("");
  }

  async end(): Promise<void> {
    const { scripts, functions, indexes, users } = this.#extras;
    if (indexes.length > this.#writtenIndexes) await this.#write(this.#newIndexLines());
    for (const text of scripts) await this.#write(this.#enter(VERSION.databases, 0) + scriptLine(text));
    for (const line of [...functions.map(functionLine), ...users.map(userLine)])
      await this.#write(this.#enter(VERSION.chunks, 0) + line);
    await this.#write(footerLine(this.#section.keys, this.#section.leftOut));
  }

  /** The lines that must precede a line of this version and database. */
  #enter(version: number, database: number): string {
    const current = this.#section;
    // The definitions have their own section.
    const fits = current.version === VERSION.indexes ? version === VERSION.indexes : current.version >= version;
    if (fits && current.database === database) return "";
    this.#section = { version, database, keys: 0, leftOut: new LeftOut() };
    return footerLine(current.keys, current.leftOut, true) + headerLine(version, database, new Date());
  }
}
