// The engine's threads of a release can only be loaded from its build, so this file imports `dist`.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { brotliDecompressSync } from "node:zlib";
import { Opcode } from "../../packages/server/dist/core/execution/state-machine/index.js";
import { commandsFrom } from "../../packages/server/dist/transfer/stopped/logged-commands.js";
import { withScratchStores } from "../../packages/server/dist/transfer/stopped/replay.js";
import { contentsOf } from "./contents.ts";
import { levelOf, type Release } from "./released.ts";

/** The releases of which `test/freeze/cluster.record.ts` has recorded three killed nodes: one for each level. */
export const KILLED_RELEASES: readonly Release[] = [
  "0.1.0",
  "0.2.0",
  "0.3.0",
  "0.4.0",
  "0.5.0",
  "0.6.0",
  "0.7.0",
  "0.9.0",
  "0.10.0",
];
/** Level 1 has only one database. */
export const databasesOf = (release: Release): readonly number[] => (levelOf(release) === 1 ? [0] : [0, 5]);
/** Two-phase commit, moves of slots and TTLs of fields exist from level 3 on. */
export const hasCoordinator = (release: Release): boolean => levelOf(release) >= 3;

/** A client that has incremented all its keys in each write, one write at a time. One more may have taken effect. */
export interface Writer {
  readonly keys: readonly string[];
  acknowledged: number;
}

/** The file `acknowledged.json` of a recording. */
export interface Acknowledged {
  /** All keys that no writer changes, as `storableContentsOf` returns them. */
  readonly contents: Record<string, unknown>;
  readonly writers: readonly Writer[];
}

/** Like `contentsOf`, but all numbers are strings, because JSON cannot hold an infinite score. */
export async function storableContentsOf(...args: Parameters<typeof contentsOf>): Promise<Record<string, unknown>> {
  const text = JSON.stringify(await contentsOf(...args), (_, value: unknown) =>
    typeof value === "number" ? `${value}` : value,
  );
  return JSON.parse(text) as Record<string, unknown>;
}

export const recordingOf = (release: Release): string =>
  fileURLToPath(new URL(`../e2e/data/cluster-${release}.tar.br`, import.meta.url));

export function unpack(release: Release, directory: string): void {
  execFileSync("tar", ["xf", "-", "-C", directory], {
    input: brotliDecompressSync(readFileSync(recordingOf(release))),
  });
}

/** What the nodes of a killed cluster must complete or undo at their next start. */
export interface UnfinishedWork {
  /** The three logs of some shard end at three different indexes. */
  readonly hasUnequalTails: boolean;
  /** At the end of their longest logs, two shards have prepared the same cross-shard batch. */
  readonly hasPreparedBatch: boolean;
  /** A shard has imported rows of slots that another one still owns. */
  readonly hasMovingSlot: boolean;
}

/** Reads the directories of stopped nodes, without changing them. */
export async function unfinishedWorkIn(directories: readonly string[]): Promise<UnfinishedWork> {
  const { result, close } = await withScratchStores(directories, async ({ nodes, map, all }) => {
    const replicas = nodes.flatMap((node) => node.replicas);
    const shards = [];
    for (const [group, shard] of all) {
      if (group === map.coordinator) continue;
      const ends = replicas.filter(({ keyspace }) => keyspace.group === group).map(({ last }) => last.index);
      const imports = [...commandsFrom(shard.replica, shard.replica.rowsLsn)].filter(
        ({ opcode, args }) => opcode === Opcode.importRowsDenyOom && (args[1]?.length ?? 0) > 10_000,
      );
      await shard.replay(() => false);
      shards.push({ ends: new Set(ends), imports, ...(await shard.describe()) });
    }
    const prepared = shards.flatMap((shard) => (shard.prepared ? JSON.stringify(shard.prepared.id) : []));
    const importing = shards.filter(({ imports, slots }) => imports.length > 0 && slots.foreign.length > 0);
    return {
      hasUnequalTails: shards.some(({ ends }) => ends.size === nodes.length),
      hasPreparedBatch: new Set(prepared).size < prepared.length,
      hasMovingSlot: map.reshard !== undefined && importing.some(({ slots }) => slots.owned.length === 0),
    };
  });
  await close();
  return result;
}
