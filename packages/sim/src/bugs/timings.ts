// Hooks and settings that lead runs to rare cases in the store. They leave the cluster correct.

import { FlushJob } from "sherd/core/storage/store";
import type { Sabotage } from "../node/index.ts";
import type { ProfileKind } from "../profile-kind.ts";
import { patched } from "./cross-shard-bugs.ts";

export const SLOW_FLUSH_MS = 100;

/** Time passes between the freeze of a flush and the writing of its rows, as it does in a large flush. */
export function slowFlushes(): Sabotage {
  let nowMs = (): number => 0;
  return {
    disk(disk, { world }) {
      nowMs = () => world.nowMs;
      return disk;
    },
    ...patched(FlushJob, (original) => ({
      begin() {
        const untilMs = nowMs() + SLOW_FLUSH_MS;
        const get = (): boolean => nowMs() < untilMs || Reflect.get(original, "mustWait", this);
        Object.defineProperty(this, "mustWait", { get, configurable: true });
        return original.begin.call(this);
      },
    })),
  };
}

/** Nodes restart often, and no other fault keeps the clients from writing. */
export const FREQUENT_RESTARTS: Partial<ProfileKind> = { faults: ["crash"], network: "good", everyMs: [300, 1_000] };

/** Rows reach the engine soon, and then leave the cache. */
export const FREQUENT_FLUSHES: Partial<ProfileKind> = { store: { cacheBytesMax: 1_024, flushAgeMs: 100 } };
