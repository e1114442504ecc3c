import { MirrorView, type ReplayedGroup, type StoreTask } from "../../core/archive/index.ts";
import type { Store } from "../../core/storage/store/index.ts";
import { EVERY_SLOT, type IndexEntry, type PageLoader, type StoredKey } from "../data/index.ts";
import { runTask } from "../scratch/index.ts";
import { stateOf } from "../standby/mirror-state.ts";
import type { MirrorKey } from "../standby/mirror-types.ts";

/** The rows of some shards at one moment, in a snapshot of the scratch store. It lasts while the replay goes on. */
export interface PastState {
  row(key: MirrorKey): Promise<StoredKey | undefined>;
  pages(database: number): PageLoader;
  rows(database: number): AsyncIterable<StoredKey[]>;
  readonly indexes: readonly IndexEntry[];
}

export function* pinState(store: Store, shards: readonly ReplayedGroup[]): StoreTask<PastState> {
  const view = yield* MirrorView.pin(store, shards);
  return {
    ...stateOf(view),
    async *rows(database) {
      for (const part of view.keys(database, EVERY_SLOT)) {
        const rows = await runTask(part);
        yield rows.map(({ slot, key, row: { kind, expiresAtMs, payload } }) => ({
          slot,
          key,
          kind,
          expiresAtMs,
          payload,
        }));
      }
    },
  };
}
