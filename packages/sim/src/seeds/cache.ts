import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The relative path is the same from the sources and from the build. */
export const CACHE_PATH: string = fileURLToPath(new URL("../../seeds.generated.json", import.meta.url));

/** Returns the seed that last reached each goal, by the goal's name. */
export const readSeeds = (path: string = CACHE_PATH): Map<string, number> =>
  new Map(Object.entries(JSON.parse(readFileSync(path, "utf8")) as Record<string, number>));

export function writeSeeds(seeds: readonly (readonly [name: string, seed: number])[], path: string): void {
  const sorted = seeds.toSorted(([left], [right]) => (left < right ? -1 : 1));
  writeFileSync(path, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`);
}
