import { randomUUID } from "node:crypto";
import { createReadStream, readdirSync, readFileSync, statSync } from "node:fs";
import { open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { isRdb } from "../../core/rdb/index.ts";
import { fileError, type Input, namingFile, STANDARD } from "../data/index.ts";

const READ_BYTES = 256 * 1024;
const MANIFEST = ".manifest";
/** Redis has the same limit. */
const MANIFEST_BYTES_MAX = 1024 * 1024;

/** An RDB file, commands, or an RDB file followed by commands. It can be read several times. */
export interface RedisInput {
  readonly name: string;
  open(): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

/** Whether the input is an RDB file or an append-only file. */
export const isRedisFile = ({ head }: Input): boolean => isRdb(head) || /^(\*\d|#TS:)/.test(head.toString("latin1"));

/** Whether the path names the append-only directory of Redis 7 and newer, or its manifest. */
export const isAppendOnlyDirectory = (path: string): boolean =>
  path !== STANDARD && (path.endsWith(MANIFEST) || statSync(path, { throwIfNoEntry: false })?.isDirectory() === true);

/** A pipe is copied to a temporary file, so that it can be checked before anything is stored. */
export async function openRedisFile(input: Input): Promise<RedisInput> {
  const { name } = input;
  if (input.isRepeatable) return { name, open: () => input.open(), close: () => Promise.resolve() };
  const path = join(tmpdir(), `sherd-import-${randomUUID()}`);
  return namingFile(`the copy of ${name} in TMPDIR`, async () => {
    const file = await open(path, "wx+", 0o600);
    await unlink(path);
    for await (const chunk of input.open()) await file.writeFile(chunk);
    async function* read(): AsyncGenerator<Uint8Array> {
      for (let position = 0; ; ) {
        const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(READ_BYTES), 0, READ_BYTES, position);
        if (bytesRead === 0) return;
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    }
    return { name, open: read, close: () => file.close() };
  });
}

/** Joins the base file and the incremental files that the manifest lists. */
export function openAppendOnlyDirectory(path: string): Promise<RedisInput> {
  return namingFile(path, async () => {
    const manifest = statSync(path).isDirectory() ? manifestIn(path) : path;
    const files = filesOf(manifest).map((name) => join(dirname(manifest), name));
    async function* read(): AsyncGenerator<Uint8Array> {
      for (const file of files) {
        try {
          yield* createReadStream(file, { highWaterMark: READ_BYTES });
        } catch (cause) {
          throw fileError(file, cause);
        }
      }
    }
    return { name: path, open: read, close: () => Promise.resolve() };
  });
}

function manifestIn(directory: string): string {
  const names = readdirSync(directory).filter((name) => name.endsWith(MANIFEST) && !name.startsWith("temp-"));
  if (names.length === 1) return join(directory, names[0] as string);
  const found = names.length === 0 ? "has no manifest" : `has several manifests (${names.join(", ")})`;
  const detail = `The directory ${directory} ${found}. Name a file, or the append-only directory of a Redis.`;
  throw new SherdError("SHERD_EXPORT_FILE", detail);
}

/** A line is `file NAME seq NUMBER type T`, where T is `b` for base, `i` for incremental, or `h` for obsolete. */
function filesOf(manifest: string): string[] {
  const fail = (what: string): never => {
    throw new SherdError("SHERD_RDB_INVALID", `${manifest}: ${what}.`);
  };
  if (statSync(manifest).size > MANIFEST_BYTES_MAX) fail("it is too large for a manifest");
  const files: string[] = [];
  for (const [index, line] of readFileSync(manifest, "latin1").split("\n").entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const words = (line.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? []).map(unquoted);
    const valueOf = (name: string): string => words.find((_, at) => at % 2 === 1 && words[at - 1] === name) ?? "";
    const [file, type] = [valueOf("file"), valueOf("type")];
    if (file === "" || file !== basename(file) || !/^[bih]$/.test(type))
      fail(`line ${index + 1} does not describe a file`);
    if (type === "b") files.unshift(file);
    if (type === "i") files.push(file);
  }
  return files.length > 0 ? files : fail("it lists no files");
}

function unquoted(word: string): string {
  const unescape = (_: string, hex: string | undefined, plain: string): string =>
    hex === undefined ? plain : String.fromCharCode(Number.parseInt(hex, 16));
  const text = word.startsWith('"') ? word.slice(1, -1).replace(/\\(?:x([\da-f]{2})|(.))/g, unescape) : word;
  return Buffer.from(text, "latin1").toString();
}
