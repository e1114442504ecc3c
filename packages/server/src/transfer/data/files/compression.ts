import { spawn } from "node:child_process";
import { Duplex, PassThrough, pipeline, Readable } from "node:stream";
import { createGunzip, type Gunzip } from "node:zlib";
import { SherdError } from "../../../core/base/index.ts";
import { parallelGzip } from "./deflate.ts";

/** Larger pieces than zlib's default mean fewer round trips to its thread. */
const ZLIB_CHUNK_BYTES = 256 * 1024;
/** JSON lines shrink almost as much at this level as at the default of 6, in less than half of the time. */
const GZIP_LEVEL = 2;
/** The end of a program's error output that a message quotes. */
const STDERR_CHARACTERS_MAX = 500;

export type Compression = "gzip" | "zstd" | "xz" | "bzip2" | "lz4";

/** Like tar, sherd runs the program of the same name for every method except gzip, which Node has built in. */
export const COMPRESSIONS: Readonly<Record<Compression, { readonly suffix: string; readonly magic: RegExp }>> = {
  gzip: { suffix: ".gz", magic: /^1f8b/ },
  // The second alternative is a skippable frame, with which pzstd begins.
  zstd: { suffix: ".zst", magic: /^(28b52ffd|5.2a4d18)/ },
  xz: { suffix: ".xz", magic: /^fd377a585a00/ },
  bzip2: { suffix: ".bz2", magic: /^425a683[1-9]/ },
  lz4: { suffix: ".lz4", magic: /^04224d18/ },
};

const METHODS = Object.keys(COMPRESSIONS) as Compression[];

export const compressionOfName = (path: string): Compression | undefined =>
  METHODS.find((method) => path.toLowerCase().endsWith(COMPRESSIONS[method].suffix));

export const compressionOfContent = (firstBytes: Buffer): Compression | undefined =>
  METHODS.find((method) => COMPRESSIONS[method].magic.test(firstBytes.toString("hex", 0, 8)));

export const compressor = (method: Compression): Duplex =>
  method === "gzip" ? parallelGzip(GZIP_LEVEL) : filter(method, ["-c"]);

/** Throws if the input is corrupt or truncated, or if other data follows the compressed data. */
export function decompress(input: AsyncIterable<Buffer>, method: Compression): AsyncIterable<Buffer> {
  if (method === "gzip") return gunzip(input);
  // The pipeline destroys its last stream with any error, so the reader gets it.
  return pipeline(Readable.from(input, { objectMode: false }), filter(method, ["-d", "-c"]), () => undefined);
}

async function* gunzip(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const zlib = createGunzip({ chunkSize: ZLIB_CHUNK_BYTES });
  const written = writeAll(input, zlib);
  // An error must also end the wait for zlib's output.
  written.catch((error: Error) => zlib.destroy(error));
  yield* zlib;
  await written;
}

/**
 * zlib takes a zero byte after a gzip member for padding, and ends its output without an error. This function reads
 * the rest of the input, and throws unless all of it is padding.
 */
async function writeAll(input: AsyncIterable<Buffer>, zlib: Gunzip): Promise<void> {
  let wake = (): void => {};
  // A closed stream may never call the callback of a write.
  zlib.on("close", () => wake());
  let inputBytes = 0;
  for await (const piece of input) {
    // The reader has left, or zlib has failed.
    if (zlib.destroyed && !zlib.readableEnded) return;
    const hasConsumedAll = zlib.bytesWritten === inputBytes;
    if (hasConsumedAll) {
      await new Promise<void>((resolve) => {
        wake = resolve;
        zlib.write(piece, () => resolve());
      });
    }
    const ignored = piece.subarray(Math.max(0, zlib.bytesWritten - inputBytes));
    if (ignored.some((byte) => byte !== 0))
      throw new Error(`it ends after ${zlib.bytesWritten} bytes, but zero bytes and then more data follow`);
    inputBytes += piece.length;
  }
  zlib.end();
}

/** bzip2 and older releases of lz4 exit with 0 when they ignore the rest of their input, and print this. */
const IGNORED_INPUT = /trailing garbage|undecodable data/;

/** A stream through a program. It ends only when the program has succeeded, and destroying it ends the program. */
function filter(program: string, args: readonly string[]): Duplex {
  // In a session of its own, the program gets no SIGHUP, which would end it despite `nohup`. It ends with its pipes.
  const child = spawn(program, args, { detached: process.platform !== "win32" });
  const output = new PassThrough();
  let stderr = "";
  const ended = new Promise<Error | undefined>((resolve) => {
    child.on("error", (cause) => {
      const detail = `The program ${program} cannot be run: ${cause.message}. Install it, or use gzip.`;
      resolve(new SherdError("SHERD_EXPORT_FILE", detail, { cause }));
    });
    child.on("close", (code, signal) => {
      const hasSucceeded = code === 0 && !IGNORED_INPUT.test(stderr);
      resolve(hasSucceeded ? undefined : new Error(stderr.trim() || `${program} ended with ${signal ?? code}`));
    });
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr = (stderr + text).slice(-STDERR_CHARACTERS_MAX);
  });
  // A write fails because the program has ended, and its exit status tells why.
  child.stdin.on("error", () => undefined);
  child.stdout.pipe(output, { end: false });
  const stream = new Duplex({
    write: (bytes: Buffer, _encoding, done) => void child.stdin.write(bytes, () => done()),
    final: (done) => void child.stdin.end(() => done()),
    read: () => void output.resume(),
    destroy(error, done) {
      child.kill();
      for (const pipe of [child.stdin, child.stdout]) pipe.destroy();
      done(error);
    },
  });
  output.on("data", (bytes: Buffer) => stream.push(bytes) || output.pause()).on("end", () => stream.push(null));
  void ended.then((error) => (error === undefined ? output.end() : stream.destroy(error)));
  return stream;
}
