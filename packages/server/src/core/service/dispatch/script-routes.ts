import type { CommandSpec } from "../../execution/commands/index.ts";

/** The number of scripts that a node remembers. Applications have a few dozen. */
export const SCRIPT_ROUTES_MAX = 4_096;
/** The longest series of runs that go straight to the coordinator before the shard is tried again. */
export const DIRECT_RUNS_MAX = 256;
/** Of a longer script, only this many evenly spaced bytes are hashed. */
const HASHED_BYTES_MAX = 256;
/** The id of a command that is not a script. */
export const NO_SCRIPT = 0;

/**
 * Identifies a script by a hash (FNV-1a) of its text or its SHA-1, whichever the client sends. Two scripts with the
 * same id merely share a route. `args` must have passed validation.
 */
export function scriptIdOf(spec: CommandSpec, args: readonly Uint8Array[]): number {
  if (spec.hasUndeclaredKeys !== true) return NO_SCRIPT;
  const script = args[0] as Uint8Array;
  const step = Math.ceil(script.length / HASHED_BYTES_MAX);
  let hash = script.length;
  for (let at = 0; at < script.length; at += step) hash = Math.imul(hash ^ (script[at] as number), 0x0100_0193);
  return hash >>> 2 || 1;
}

interface Route {
  /** How many runs skip the shard after the next refusal. */
  backoff: number;
  /** How many more runs skip the shard now. */
  directRuns: number;
}

/**
 * Remembers the scripts that shards have refused, because each refusal costs a commit. This is exponential backoff: the
 * more often in a row a script is refused, the more of its runs go straight to the coordinator. One run that a shard
 * accepts ends that. A single refusal changes nothing, because it may be due to a lock or a rare branch.
 */
export class ScriptRoutes {
  /** Oldest first. */
  readonly #routes: Map<number, Route> = new Map();

  /** Counts one run of the script, and returns true if that run should go straight to the coordinator. */
  skipsShard(script: number): boolean {
    const route = script === NO_SCRIPT ? undefined : this.#routes.get(script);
    if (route === undefined || route.directRuns === 0) return false;
    route.directRuns -= 1;
    return true;
  }

  refused(script: number): void {
    const route = this.#routes.get(script);
    if (route === undefined) {
      if (this.#routes.size >= SCRIPT_ROUTES_MAX) this.#routes.delete(this.#routes.keys().next().value as number);
      this.#routes.set(script, { backoff: 4, directRuns: 0 });
    } else if (route.directRuns === 0) {
      route.directRuns = route.backoff;
      route.backoff = Math.min(route.backoff * 4, DIRECT_RUNS_MAX);
    }
  }

  ranOnShard(script: number): void {
    this.#routes.delete(script);
  }
}
