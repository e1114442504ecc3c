import { spawn } from "node:child_process";
import { Duplex, PassThrough } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";
import { SherdError } from "../../core/base/index.ts";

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
  method === "gzip" ? createGzip({ level: GZIP_LEVEL, chunkSize: ZLIB_CHUNK_BYTES }) : filter(method, ["-c"]);

export const decompressor = (method: Compression): Duplex =>
  method === "gzip" ? createGunzip({ chunkSize: ZLIB_CHUNK_BYTES }) : filter(method, ["-d", "-c"]);

/** A stream through a program. It ends only when the program has succeeded, and destroying it ends the program. */
function filter(program: string, args: readonly string[]): Duplex {
  const child = spawn(program, args);
  const output = new PassThrough();
  let stderr = "";
  const ended = new Promise<Error | undefined>((resolve) => {
    child.on("error", (cause) => {
      const detail = `The program ${program} cannot be run: ${cause.message}. Install it, or use gzip.`;
      resolve(new SherdError("SHERD_EXPORT_FILE", detail, { cause }));
    });
    child.on("close", (code, signal) =>
      resolve(code === 0 ? undefined : new Error(stderr.trim() || `${program} ended with ${signal ?? code}`)),
    );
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
