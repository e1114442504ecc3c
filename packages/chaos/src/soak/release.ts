import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./checkout.ts";
import { type Catalog, hasRun, loadRound, PROGRESS_FILE, type Round, roundOf } from "./round.ts";

/** The contents of `.ci/release.json`. */
export interface Release extends Omit<Round, "tasks"> {
  /** The exact version of Node, because the trace of a seed can depend on it. */
  readonly node: string;
  /** The long suites that GitHub's runners cannot run. `.ci/pack-release` demands that they have passed elsewhere. */
  readonly manualSuites: Readonly<Record<string, { readonly needs: string }>>;
}

export const readRelease = (): Release =>
  JSON.parse(readFileSync(join(ROOT, ".ci", "release.json"), "utf8")) as Release;

/** Returns the round of the release, with the attempts in `saved`. Throws if one of those rounds has other seeds. */
export function releaseRound(release: Release, catalog: Catalog, saved: readonly Round[]): Round {
  const other = saved.find(({ firstSeed, seeds }) => firstSeed !== release.firstSeed || seeds !== release.seeds);
  if (other !== undefined)
    throw new RangeError(
      `The saved round (${other.seeds} seeds from ${other.firstSeed}) is not the release's. Choose another --directory.`,
    );
  return roundOf(
    release,
    catalog,
    saved.flatMap(({ tasks }) => tasks.filter(hasRun)),
  );
}

/** Loads the round that each subdirectory holds. */
export const loadParts = (directory: string): Round[] =>
  (existsSync(directory) ? readdirSync(directory) : []).flatMap(
    (name) => loadRound(join(directory, name, PROGRESS_FILE)) ?? [],
  );
