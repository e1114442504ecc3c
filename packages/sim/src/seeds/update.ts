import { CACHE_PATH, readSeeds, writeSeeds } from "./cache.ts";
import { type Goal, search } from "./search.ts";

/**
 * Searches for the chosen goals, and saves each seed at once, so that an interrupted update keeps its work. Names that
 * are not among `all` leave the cache. Returns false if a search has failed. Its goal then keeps the old seed.
 */
export function updateSeeds(
  all: readonly Goal[],
  chosen: readonly Goal[],
  print: (line: string) => void,
  path: string = CACHE_PATH,
): boolean {
  const names = new Set(all.map(({ name }) => name));
  let isComplete = true;
  for (const goal of chosen) {
    const startedMs = performance.now();
    const { result, failure } = search(goal, readSeeds(path));
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
    print(`${goal.name}: ${failure === undefined ? `seed ${result.seed}` : `FAILED, ${failure}`} (${seconds} s)`);
    if (failure !== undefined) {
      isComplete = false;
      continue;
    }
    const seeds = [...readSeeds(path).set(goal.name, Number(result.seed))].filter(([name]) => names.has(name));
    writeSeeds(seeds, path);
  }
  return isComplete;
}
