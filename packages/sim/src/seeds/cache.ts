import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The relative path is the same from the sources and from the build. */
const RELEASED_PATH = fileURLToPath(new URL("../../seeds.generated.json", import.meta.url));

const read = (path: string): Map<string, number> =>
  new Map(Object.entries(JSON.parse(readFileSync(path, "utf8")) as Record<string, number>));

/** Returns the seed that reached a goal at the last release, or 1 for a newer goal. */
export const releasedSeedOf = (name: string): number => read(RELEASED_PATH).get(name) ?? 1;

/** A file with the seed at which the search for each goal begins. It starts as a copy of the last release's seeds. */
export class SeedCache {
  readonly #path: string;
  readonly #seeds: Map<string, number>;

  /** Goals that are not among `names` leave the cache. */
  constructor(path: string, names: readonly string[]) {
    const known = new Map([...read(RELEASED_PATH), ...(existsSync(path) ? read(path) : [])]);
    this.#path = path;
    this.#seeds = new Map(names.toSorted().map((name) => [name, known.get(name) ?? 1]));
  }

  get(name: string): number | undefined {
    return this.#seeds.get(name);
  }

  /** Replaces the file atomically, so that the process can be killed at any time. */
  save(name: string, seed: number): void {
    this.#seeds.set(name, seed);
    writeFileSync(`${this.#path}.new`, `${JSON.stringify(Object.fromEntries(this.#seeds), undefined, 2)}\n`);
    renameSync(`${this.#path}.new`, this.#path);
  }
}
