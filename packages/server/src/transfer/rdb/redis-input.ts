import { randomUUID } from "node:crypto";
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { isRdb } from "../../core/rdb/index.ts";
import { dataPaths } from "../../daemon/identity.ts";
import { backups, fileError, type Input, namingFile, STANDARD } from "../data/index.ts";
import { isObjectUrl } from "../objects/index.ts";

const READ_BYTES = 256 * 1024;
const MANIFEST = ".manifest";
/** Redis has the same limit. */
const MANIFEST_BYTES_MAX = 1024 * 1024;
const CANDIDATES_MAX = 5;

/** An RDB file, commands, or an RDB file followed by commands. It can be read several times. */
export interface RedisInput {
  readonly name: string;
  /** If several files are joined, this is the offset at which the last one begins. */
  readonly lastFileOffset?: number;
  open(): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

/** Whether the input is an RDB file or an append-only file. */
export const isRedisFile = ({ firstBytes }: Input): boolean =>
  isRdb(firstBytes) || /^(\*\d|#TS:)/.test(firstBytes.toString("latin1"));

/** Whether the path names the append-only directory of Redis 7 and newer, or its manifest. */
export const isAppendOnlyDirectory = (path: string): boolean =>
  path !== STANDARD &&
  !isObjectUrl(path) &&
  (path.endsWith(MANIFEST) || statSync(path, { throwIfNoEntry: false })?.isDirectory() === true);

/** A pipe is copied to a temporary file, so that it can be checked before anything is stored. */
export async function openRedisFile(input: Input): Promise<RedisInput> {
  const { name } = input;
  if (input.isRepeatable) return { name, open: () => input.open(), close: () => Promise.resolve() };
  const path = join(tmpdir(), `sherd-import-${randomUUID()}`);
  const copy = `the copy of ${name} in TMPDIR`;
  return namingFile(copy, async () => {
    const file = await open(path, "wx+", 0o600);
    try {
      await unlink(path);
      for await (const chunk of input.open()) await file.writeFile(chunk);
    } catch (error) {
      await file.close();
      throw error;
    }
    async function* read(): AsyncGenerator<Uint8Array> {
      for (let position = 0; ; ) {
        const { buffer, bytesRead } = await namingFile(copy, () =>
          file.read(Buffer.allocUnsafe(READ_BYTES), 0, READ_BYTES, position),
        );
        if (bytesRead === 0) return;
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    }
    return { name, open: read, close: () => namingFile(copy, () => file.close()) };
  });
}

/** Joins the base file and the incremental files that the manifest lists. */
export function openAppendOnlyDirectory(path: string): Promise<RedisInput> {
  return namingFile(path, async () => {
    const manifest = statSync(path).isDirectory() ? await manifestIn(path) : path;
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
    const lastFileOffset = files.slice(0, -1).reduce((sum, file) => sum + statSync(file).size, 0);
    return { name: path, lastFileOffset, open: read, close: () => Promise.resolve() };
  });
}

async function manifestIn(directory: string): Promise<string> {
  const names = readdirSync(directory).filter((name) => name.endsWith(MANIFEST) && !name.startsWith("temp-"));
  if (names.length === 1) return join(directory, names[0] as string);
  const detail =
    names.length === 0
      ? `${directory} is a directory, but not an append-only directory of Redis. ${await adviceFor(directory)}`
      : `The directory ${directory} has several manifests (${names.join(", ")}). Name one of them.`;
  throw new SherdError("SHERD_EXPORT_FILE", detail);
}

/** Names what the user has probably meant. The import does not choose, because the candidates have different data. */
async function adviceFor(directory: string): Promise<string> {
  if (existsSync(dataPaths(directory).identity))
    return `It has the data of a node, which \`sherd export --data ${directory}\` reads.`;
  const newest = (await backups.backupsIn(directory)).at(-1);
  if (newest !== undefined) return `Name one of its backups. The newest is ${newest}.`;
  const ofRedis = readdirSync(directory).filter((name) => /^appendonlydir$|\.(rdb|aof)$/.test(name));
  const paths = ofRedis.toSorted().map((name) => join(directory, name));
  return paths.length === 0 ? "Name a file." : `Name ${paths.slice(0, CANDIDATES_MAX).join(" or ")}.`;
}

/** Returns a warning if the name is that of one file of an append-only directory, and otherwise an empty string. */
export const warningAboutPart = (path: string): string =>
  /\.\d+\.(base\.(rdb|aof)|incr\.aof)$/.test(path)
    ? `${path} is only one part of an append-only directory. To import all parts, name the directory.\n`
    : "";

/** A line is `file NAME seq NUMBER type T`, where T is `b` for base, `i` for incremental, or `h` for obsolete. */
function filesOf(manifest: string): string[] {
  const fail = (what: string): never => {
    throw new SherdError("SHERD_RDB_INVALID", `${manifest}: ${what}.`);
  };
  if (statSync(manifest).size > MANIFEST_BYTES_MAX) fail("it is too large for a manifest");
  const files: string[] = [];
  for (const [index, line] of readFileSync(manifest, "latin1")
    .split(/\r\n?|\n/)
    .entries()) {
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
