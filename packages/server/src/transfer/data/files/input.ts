import { statSync } from "node:fs";
import { SherdError } from "../../../core/base/index.ts";
import { isObjectUrl } from "../../objects/index.ts";
import { type Compression, compressionOfContent, decompress } from "./compression.ts";
import { fileError, namingFile, STANDARD } from "./file-errors.ts";
import { filesAt } from "./index.ts";

/** This many leading bytes suffice to identify every format and compression method. */
const MAGIC_BYTES_MIN = 16;

/** The bytes of a file or of standard input, decompressed if they are compressed. */
export interface Input {
  /** For messages. */
  readonly name: string;
  /** True for a regular file and for an object in S3. Other inputs can be opened only once. */
  readonly isRepeatable: boolean;
  /** The first MAGIC_BYTES_MIN or more, unless the input is shorter. */
  readonly firstBytes: Buffer;
  /** Its errors are of the type `SherdError`. */
  open(): AsyncIterable<Buffer>;
}

/** The caller must open the input at least once, and read it to its end or leave the loop. */
export async function openInput(path: string): Promise<Input> {
  const name = path === STANDARD ? "standard input" : path;
  const isRepeatable =
    path !== STANDARD && (await namingFile(name, async () => isObjectUrl(path) || statSync(path).isFile()));
  const start = async (): Promise<Peeked> => {
    const source = path === STANDARD ? process.stdin : filesAt(path).read(path);
    const raw = await peek(naming(source, (cause) => fileError(name, cause)));
    const method = compressionOfContent(raw.firstBytes);
    return method === undefined ? raw : peek(decompressed(raw.bytes, method, name));
  };
  let first: Peeked | undefined = await start();
  const archive = archiveOf(first.firstBytes);
  if (archive !== undefined) {
    // Leaving the loop closes the input.
    for await (const _ of first.bytes) break;
    throw new SherdError("SHERD_EXPORT_FILE", `${name} is a ${archive} archive. Unpack it, and import its contents.`);
  }
  return {
    name,
    isRepeatable,
    firstBytes: first.firstBytes,
    async *open() {
      const { bytes } = first ?? (await start());
      first = undefined;
      yield* bytes;
    },
  };
}

/** Recognizes an archive if `firstBytes` is long enough, which it is unless a pipe delivers very small pieces. */
function archiveOf(firstBytes: Buffer): "tar" | "zip" | undefined {
  if (firstBytes.toString("hex", 0, 4) === "504b0304") return "zip";
  const isTar = /^7573746172(00|20)$/.test(firstBytes.toString("hex", 257, 263));
  // A value in an export or a file of Redis may have tar's magic bytes at the same offset.
  return isTar && !/^(REDIS\d|VALKEY\d|\*\d|#TS:|\{)/.test(firstBytes.toString("latin1", 0, 8)) ? "tar" : undefined;
}

interface Peeked {
  readonly firstBytes: Buffer;
  /** All bytes, including `firstBytes`. */
  readonly bytes: AsyncIterable<Buffer>;
}

async function peek(source: AsyncGenerator<Buffer>): Promise<Peeked> {
  let firstBytes = Buffer.alloc(0);
  while (firstBytes.length < MAGIC_BYTES_MIN) {
    const next = await source.next();
    if (next.done === true) break;
    firstBytes = Buffer.concat([firstBytes, next.value]);
  }
  async function* bytes(): AsyncGenerator<Buffer> {
    try {
      if (firstBytes.length > 0) yield firstBytes;
      yield* source;
    } finally {
      await source.return(undefined);
    }
  }
  return { firstBytes, bytes: bytes() };
}

async function* naming(source: AsyncIterable<Buffer>, errorOf: (cause: Error) => SherdError): AsyncGenerator<Buffer> {
  try {
    yield* source;
  } catch (error) {
    throw error instanceof SherdError ? error : errorOf(error as Error);
  }
}

function decompressed(bytes: AsyncIterable<Buffer>, method: Compression, name: string): AsyncGenerator<Buffer> {
  return naming(decompress(bytes, method), (cause) => {
    const detail = `${name}: its ${method} data is corrupt or truncated (${cause.message}).`;
    return new SherdError("SHERD_EXPORT_CUT", detail, { cause });
  });
}
