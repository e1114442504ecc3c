import { createWriteStream, statSync } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { SherdError } from "../../../core/base/index.ts";
import { isObjectUrl } from "../../objects/index.ts";
import { type Extras, NO_EXTRAS } from "../extras/extras.ts";
import { type Compression, compressionOfName, compressor } from "../files/compression.ts";
import { fileError, namingFile, STANDARD } from "../files/file-errors.ts";
import { exists, filesAt } from "../files/index.ts";
import { restrictToOwner } from "../files/local.ts";
import type { LeftOut, Sink } from "../record.ts";
import { checkExport } from "./read-file.ts";
import { writeLines } from "./write-lines.ts";

export const INCOMPLETE = ".incomplete";
export const DOUBTFUL = ".doubtful";

/** Writes keep their order. Each resolves when its bytes have been passed on. */
type WriteBytes = (bytes: string | Uint8Array) => Promise<void>;
export type Fill = (sink: Sink) => Promise<void>;

export interface WrittenExport {
  readonly keys: number;
  readonly leftOut: LeftOut;
  /** The path to which an incomplete or doubtful export was written instead, so that it did not replace the requested file. */
  readonly divertedTo?: string;
  /** The new name of the file that an empty export has replaced. */
  readonly earlierKeptAs?: string;
}

/** Writes the bytes of a whole export, with the keys that `fill` gives to its sink. */
export type ExportFormat = (write: WriteBytes, fill: Fill, extras: Extras) => Promise<WrittenExport>;

export interface ExportFileOptions {
  readonly extras?: Extras;
  /** The default is JSON lines. */
  readonly format?: ExportFormat | undefined;
  /** By default, the end of the file's name decides. */
  readonly compression?: Compression | "none" | undefined;
  /** Tells whether a file that an empty export replaces must be kept under another name. */
  readonly mayHaveKeys?: (path: string) => Promise<boolean>;
  /** The values may be wrong, so the export replaces no file that has the requested name. */
  readonly isDoubtful?: boolean;
  /** Sees the bytes that go into the file. */
  readonly onBytes?: (bytes: string | Uint8Array) => void;
}

/** Whether an export to this path is written under a temporary name, so that it can be started again. */
export const isReplaceable = (path: string): boolean =>
  isObjectUrl(path) || (path !== STANDARD && statSync(path, { throwIfNoEntry: false })?.isFile() !== false);

/**
 * Writes an export of what `fill` gives to the sink. A file is written under a temporary name and renamed when it is
 * finished and synced. An export that lacks keys replaces only another export that lacks keys.
 */
export function writeExport(path: string, fill: Fill, options: ExportFileOptions = {}): Promise<WrittenExport> {
  if (path === STANDARD) return writeTo(standardOutput(), "standard output", fill, options);
  const compression = options.compression ?? compressionOfName(path);
  const write = (output: Writable) => writeTo(output, path, fill, { ...options, compression });
  return namingFile(path, async () => {
    if (!isReplaceable(path)) return writeToDevice(path, write);
    const file = await filesAt(path).begin(path);
    const { target } = file;
    try {
      const written = await write(file.output);
      await file.finish();
      const lacksKeys = !written.leftOut.isEmpty && (await exists(target)) && !(await isIncomplete(target));
      const isDiverted = lacksKeys || (options.isDoubtful === true && (await exists(target)));
      const final = isDiverted ? target + (lacksKeys ? INCOMPLETE : DOUBTFUL) : target;
      const losesKeys = written.keys === 0 && (await exists(final)) && (await options.mayHaveKeys?.(final)) === true;
      const kept = losesKeys && { earlierKeptAs: await keepEarlier(final) };
      await file.publish(final);
      return { ...written, ...kept, ...(isDiverted && { divertedTo: final }) };
    } catch (error) {
      await file.discard();
      throw error;
    }
  });
}

/** A device or a pipe cannot be replaced, so it is written directly. */
async function writeToDevice(
  path: string,
  write: (output: Writable) => Promise<WrittenExport>,
): Promise<WrittenExport> {
  const output = createWriteStream(path);
  try {
    const written = await write(output);
    await finished(output.end());
    return written;
  } finally {
    output.destroy();
  }
}

/** If standard output is a file, Node's own stream ignores a short write, such as the last one that fills a disk. */
function standardOutput(): Writable {
  const { fd } = process.stdout;
  if (process.stdout instanceof Socket) return process.stdout;
  restrictToOwner(fd);
  return createWriteStream("", { fd, autoClose: false });
}

/** Gives the file a second name, which has the time so that no later export replaces it. Returns that name. */
async function keepEarlier(path: string): Promise<string> {
  const kept = `${path}.before-${new Date().toISOString().replaceAll(":", "-")}`;
  await filesAt(path).keepAs(path, kept);
  return kept;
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

async function writeTo(output: Writable, name: string, fill: Fill, options: ExportFileOptions): Promise<WrittenExport> {
  const { extras = NO_EXTRAS, format = writeLines, compression = "none", onBytes } = options;
  const toOutput = writerTo(output, name);
  const write: WriteBytes = (bytes) => {
    onBytes?.(bytes);
    return toOutput(bytes);
  };
  if (compression === "none") return format(write, fill, extras);
  const packer = compressor(compression);
  const toPacker = writerTo(packer, name);
  const drain = async (): Promise<void> => {
    for await (const bytes of packer) await write(bytes as Buffer);
  };
  // If the output fails, the packer is destroyed and may leave a write unanswered.
  const rejecters = new Set<(error: unknown) => void>();
  let failure: SherdError | undefined;
  const drained = drain().catch((error: unknown) => {
    failure = namedError(name, error);
    for (const reject of rejecters) reject(failure);
  });
  const pack: WriteBytes = (bytes) =>
    new Promise((resolve, reject) => {
      if (failure !== undefined) return reject(failure);
      rejecters.add(reject);
      void toPacker(bytes)
        .then(resolve, reject)
        .finally(() => rejecters.delete(reject));
    });
  try {
    const written = await format(pack, fill, extras);
    packer.end();
    await drained;
    if (failure !== undefined) throw failure;
    return written;
  } finally {
    packer.destroy();
  }
}

const namedError = (name: string, error: unknown): SherdError =>
  error instanceof SherdError ? error : fileError(name, error);

function writerTo(output: Writable, name: string): WriteBytes {
  // Each write receives its own error. Without a listener, the stream's error event would also end the process.
  output.on("error", () => {});
  return (bytes) =>
    new Promise((resolve, reject) => {
      // A stream that has failed and stays open never answers another write.
      if (output.errored) return reject(namedError(name, output.errored));
      output.write(bytes, (error) => (error ? reject(namedError(name, output.errored ?? error)) : resolve()));
    });
}
