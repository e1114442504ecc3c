import { createWriteStream, existsSync, realpathSync, rmSync, statSync } from "node:fs";
import { finished } from "node:stream/promises";
import { SherdError } from "../../core/base/index.ts";
import { renameDurably, TEMP_SUFFIX } from "../../daemon/durable-file.ts";
import { Budget } from "./budget.ts";
import { fileError, namingFile, STANDARD } from "./file-errors.ts";
import { UNSPOOLED_BYTES_MAX } from "./limits.ts";
import { chunkedLines, footerLine, headerLine, leftOutLine, recordLine, scriptLine, VERSION } from "./line.ts";
import { checkExport } from "./read-file.ts";
import { type DataRecord, LeftOut, type LeftOutKey, type Sink } from "./record.ts";
import { ChunkedValue, disposeValue } from "./value.ts";

const INCOMPLETE = ".incomplete";

type WriteText = (text: string) => Promise<void>;
type Fill = (sink: Sink) => Promise<void>;

export interface WrittenExport {
  readonly keys: number;
  readonly leftOut: LeftOut;
  /** Where an incomplete export went in order to preserve the file that was asked for. */
  readonly divertedTo?: string;
}

/**
 * Writes an export of what `fill` gives to the sink. A file is written under a temporary name and renamed when it is
 * finished and synced. An export that lacks keys replaces only another export that lacks keys.
 */
export function writeExport(path: string, fill: Fill, scripts: readonly Uint8Array[] = []): Promise<WrittenExport> {
  if (path === STANDARD) return writeSections(writerTo(process.stdout, "standard output"), fill, scripts);
  return namingFile(path, async () => {
    const stats = statSync(path, { throwIfNoEntry: false });
    // A device or a pipe cannot be replaced. Of a symbolic link, the target is replaced.
    const isFile = stats === undefined || stats.isFile();
    const target = stats?.isFile() === true ? realpathSync(path) : path;
    const temporary = isFile ? `${target}.${process.pid}${TEMP_SUFFIX}` : target;
    const output = createWriteStream(temporary, { flush: isFile });
    try {
      const written = await writeSections(writerTo(output, path), fill, scripts);
      output.end();
      await finished(output);
      if (!isFile) return written;
      const isDiverted = !written.leftOut.isEmpty && existsSync(target) && !(await isIncomplete(target));
      renameDurably(temporary, isDiverted ? target + INCOMPLETE : target);
      return isDiverted ? { ...written, divertedTo: target + INCOMPLETE } : written;
    } catch (error) {
      output.destroy();
      if (isFile) rmSync(temporary, { force: true });
      throw error;
    }
  });
}

async function isIncomplete(path: string): Promise<boolean> {
  try {
    return !(await checkExport(path)).leftOut.isEmpty;
  } catch (error) {
    // What this version cannot read may still be a complete backup, for example one of a newer version.
    if (error instanceof SherdError) return false;
    throw error;
  }
}

function writerTo(output: NodeJS.WritableStream, name: string): WriteText {
  // Each write receives its own error. Without a listener, the stream's error event would also end the process.
  output.on("error", () => {});
  return (text) =>
    new Promise((resolve, reject) => {
      output.write(text, (error) => (error ? reject(fileError(name, error)) : resolve()));
    });
}

async function writeSections(write: WriteText, fill: Fill, scripts: readonly Uint8Array[]): Promise<WrittenExport> {
  const sections = new SectionWriter(write);
  await sections.begin();
  await fill(sections);
  await sections.end(scripts);
  return { keys: sections.keys, leftOut: sections.leftOut };
}

/** Writes lines, and starts a new section when a line needs another database or a higher version. */
class SectionWriter implements Sink {
  keys = 0;
  readonly leftOut: LeftOut = new LeftOut();
  readonly #write: WriteText;
  /** Keeps the lines of a chunked value together. */
  readonly #mutex: Budget = new Budget(1);
  #section = { version: VERSION.plain as number, database: 0, keys: 0, leftOut: new LeftOut() };

  constructor(write: WriteText) {
    this.#write = write;
  }

  begin(): Promise<void> {
    return this.#write(headerLine(VERSION.plain, 0, new Date()));
  }

  async take(records: readonly DataRecord[]): Promise<void> {
    let written = Promise.resolve();
    await this.#mutex.run(1, async () => {
      let text = "";
      for (const record of records) {
        const { value, database } = record;
        if (value instanceof ChunkedValue && value.cost > UNSPOOLED_BYTES_MAX) {
          await this.#write(text + this.#enter(VERSION.chunks, database));
          text = "";
          for (const line of chunkedLines(record, value)) await this.#write(line);
        } else text += this.#enter(database === 0 ? VERSION.plain : VERSION.databases, database) + recordLine(record);
        disposeValue(value);
        this.#section.keys += 1;
        this.keys += 1;
      }
      // The stream keeps the order, so the next batch need not wait for this write.
      written = this.#write(text);
    });
    await written;
  }

  leaveOut(key: LeftOutKey): Promise<void> {
    return this.#mutex.run(1, () => {
      const text = this.#enter(VERSION.chunks, this.#section.database) + leftOutLine(key);
      this.#section.leftOut.add(key);
      this.leftOut.add(key);
      return this.#write(text);
    });
  }

  async end(scripts: readonly Uint8Array[]): Promise<void> {
    for (const text of scripts) await this.#write(this.#enter(VERSION.databases, 0) + scriptLine(text));
    await this.#write(footerLine(this.#section.keys, this.#section.leftOut));
  }

  /** The lines that must precede a line of this version and database. */
  #enter(version: number, database: number): string {
    const current = this.#section;
    if (current.version >= version && current.database === database) return "";
    this.#section = { version, database, keys: 0, leftOut: new LeftOut() };
    return footerLine(current.keys, current.leftOut) + headerLine(version, database, new Date());
  }
}
