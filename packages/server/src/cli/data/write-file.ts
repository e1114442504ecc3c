import { randomBytes } from "node:crypto";
import { createWriteStream, linkSync, realpathSync, renameSync, rmSync, statSync } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { SherdError } from "../../core/base/index.ts";
import { renameDurably, TEMP_SUFFIX } from "../../daemon/durable-file.ts";
import { type Compression, compressionOfName, compressor } from "./compression.ts";
import { type Extras, NO_EXTRAS } from "./extras.ts";
import { exists, fileError, namingFile, STANDARD } from "./file-errors.ts";
import { checkExport } from "./read-file.ts";
import type { LeftOut, Sink } from "./record.ts";
import { writeLines } from "./write-lines.ts";

export const INCOMPLETE = ".incomplete";

/** Writes keep their order. Each resolves when its bytes have been passed on. */
type WriteBytes = (bytes: string | Uint8Array) => Promise<void>;
export type Fill = (sink: Sink) => Promise<void>;

export interface WrittenExport {
  readonly keys: number;
  readonly leftOut: LeftOut;
  /** The path to which an incomplete export was written instead, so that it did not replace the requested file. */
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
  /**
   * Only the owner may read the file. That always holds for one with users, which has the hashes of their passwords.
   */
  readonly isPrivate?: boolean;
  /** Tells whether a file that an empty export replaces must be kept under another name. */
  readonly mayHaveKeys?: (path: string) => Promise<boolean>;
  /** Sees the bytes that go into the file. */
  readonly onBytes?: (bytes: string | Uint8Array) => void;
}

/** Whether an export to this path is written under a temporary name, so that it can be started again. */
export const isReplaceable = (path: string): boolean =>
  path !== STANDARD && statSync(path, { throwIfNoEntry: false })?.isFile() !== false;

/**
 * Writes an export of what `fill` gives to the sink. A file is written under a temporary name and renamed when it is
 * finished and synced. An export that lacks keys replaces only another export that lacks keys.
 */
export function writeExport(path: string, fill: Fill, options: ExportFileOptions = {}): Promise<WrittenExport> {
  if (path === STANDARD) return writeTo(standardOutput(), "standard output", fill, options);
  return namingFile(path, async () => {
    // A device or a pipe cannot be replaced. If the path is a symbolic link, its target is replaced.
    const isFile = isReplaceable(path);
    const target = isFile && exists(path) ? realpathSync(path) : path;
    // A process id would not make the name unique, because containers that share a volume have the same ids.
    const temporary = isFile ? `${target}.${randomBytes(4).readUInt32LE()}${TEMP_SUFFIX}` : target;
    const output = createWriteStream(temporary, { flush: isFile, mode: modeFor(target, options) });
    try {
      const compression = options.compression ?? compressionOfName(path);
      const written = await writeTo(output, path, fill, { ...options, compression });
      output.end();
      await finished(output);
      if (!isFile) return written;
      const isDiverted = !written.leftOut.isEmpty && exists(target) && !(await isIncomplete(target));
      const final = isDiverted ? target + INCOMPLETE : target;
      const losesKeys = written.keys === 0 && exists(final) && (await options.mayHaveKeys?.(final)) === true;
      const kept = losesKeys && { earlierKeptAs: keepEarlier(final) };
      renameDurably(temporary, final);
      return { ...written, ...kept, ...(isDiverted && { divertedTo: final }) };
    } catch (error) {
      output.destroy();
      if (!isFile) throw error;
      // The file may not even have been created yet.
      if (!output.closed) await new Promise<void>((resolve) => output.once("close", resolve));
      rmSync(temporary, { force: true });
      throw error;
    }
  });
}

/** If standard output is a file, Node's own stream ignores a short write, such as the last one that fills a disk. */
function standardOutput(): Writable {
  const { fd } = process.stdout;
  return process.stdout instanceof Socket ? process.stdout : createWriteStream("", { fd, autoClose: false });
}

/** Gives the file a second name, which has the time so that no later export replaces it. Returns that name. */
function keepEarlier(path: string): string {
  const kept = `${path}.before-${new Date().toISOString().replaceAll(":", "-")}`;
  try {
    linkSync(path, kept);
  } catch {
    // Some file systems have no hard links. There the first name is missing for a moment.
    renameSync(path, kept);
  }
  return kept;
}

/** The new file gets no permission bit that the file which it replaces lacks. */
function modeFor(path: string, { isPrivate, extras }: ExportFileOptions): number {
  const mode = isPrivate === true || (extras?.users.length ?? 0) > 0 ? 0o600 : 0o666;
  return mode & (statSync(path, { throwIfNoEntry: false })?.mode ?? mode);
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
