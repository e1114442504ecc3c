import { readdirSync, readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { type DirectoryId, LEVEL_1, type Level, MIB, type NodeId } from "sherd/core/base";
import type { ClusterMap, NodeInfo } from "sherd/core/replication/cluster";
import type { RecordedDirectory } from "../node/index.ts";

const FOLDER = new URL("../../../../test/e2e/data/", import.meta.url);
const TAR_BLOCK_BYTES = 512;
/** An archive has six segments of 64 MiB. If it fits into one chunk, it is not copied again. */
const TAR_BYTES = 512 * MIB;

/** A client of the old release, which has incremented all its keys in each write. One more write may have taken effect. */
export interface Writer {
  readonly keys: readonly string[];
  readonly acknowledged: number;
}

/** The file `acknowledged.json`, which `test/freeze/cluster.record.ts` writes. */
export interface Acknowledged {
  /** The keys that no writer changes, by database and name. */
  readonly contents: Readonly<Record<string, unknown>>;
  readonly writers: readonly Writer[];
}

export interface Recording {
  readonly level: Level;
  readonly plan: ClusterMap;
  /** The Unix time of the last change to any file. */
  readonly killedMs: number;
  readonly acknowledged: Acknowledged;
  directoryOf(name: string): RecordedDirectory;
}

/** The fields of the daemon's `identity.json` that a simulated node needs. */
interface IdentityJson {
  readonly format: Level;
  readonly least?: Level;
  readonly without?: readonly NodeId[];
  readonly directory: DirectoryId;
  readonly bootCounter: number;
  readonly plan: Omit<ClusterMap, "nodes"> & { readonly nodes: readonly NodeInfo[] };
}

/** Returns the releases that have a recording, from the oldest to the newest. */
export const recordedReleases = (): string[] =>
  readdirSync(FOLDER)
    .flatMap((name) => /^cluster-(.+)\.tar\.br$/.exec(name)?.[1] ?? [])
    .sort((one, other) => one.localeCompare(other, "en", { numeric: true }));

/** Returns views of the archive's regular files. Unpacking it on a real disk would write hundreds of megabytes. */
function filesOf(tar: Buffer): { files: Map<string, Buffer>; modifiedMs: number } {
  const files = new Map<string, Buffer>();
  let modifiedMs = 0;
  for (let at = 0; tar[at] !== 0; ) {
    const field = (from: number, to: number): string => tar.toString("latin1", at + from, at + to).replace(/\0.*/s, "");
    const [start, size] = [at + TAR_BLOCK_BYTES, Number.parseInt(field(124, 136), 8)];
    if (field(156, 157) === "0") files.set(field(0, 100), tar.subarray(start, start + size));
    modifiedMs = Math.max(modifiedMs, 1_000 * Number.parseInt(field(136, 148), 8));
    at = start + Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
  }
  return { files, modifiedMs };
}

export function readRecording(release: string): Recording {
  const compressed = readFileSync(new URL(`cluster-${release}.tar.br`, FOLDER));
  const { files, modifiedMs } = filesOf(brotliDecompressSync(compressed, { chunkSize: TAR_BYTES }));
  const json = (path: string): unknown => JSON.parse(String(files.get(path)));
  const identityOf = (name: string): IdentityJson => json(`data/${name}/identity.json`) as IdentityJson;
  const below = (prefix: string): [string, Uint8Array][] =>
    [...files].flatMap(([path, { buffer, byteOffset, length }]) =>
      path.startsWith(prefix) ? [[path.slice(prefix.length), new Uint8Array(buffer, byteOffset, length)]] : [],
    );
  const { format: level, plan } = identityOf("node-1");
  return {
    level,
    plan: { ...plan, nodes: new Map(plan.nodes.map((info) => [info.id, info])) },
    killedMs: modifiedMs,
    acknowledged: json("acknowledged.json") as Acknowledged,
    directoryOf(name) {
      const { directory, bootCounter, format, least = LEVEL_1, without = [] } = identityOf(name);
      return {
        identity: [directory, bootCounter, { directoryLevel: format, minPeerLevel: least, deadNodes: without }],
        files: below(`data/${name}/`).filter(([path]) => !path.startsWith("store/")),
        engineFiles: below(`data/${name}/store/`),
      };
    },
  };
}
