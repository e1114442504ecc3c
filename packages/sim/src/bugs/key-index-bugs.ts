import { latin1, SLOT_COUNT } from "sherd/core/base";
import type { KeyBounds } from "sherd/core/env";
import { KeyIndex, RowClass } from "sherd/core/storage/store";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** An engine key has its class after the key prefix and the slot (docs/formats/store.md). */
const CLASS_AT = 6;

const isKeysOfOneSlot = ({ from, to }: KeyBounds): boolean =>
  from[CLASS_AT] === RowClass.primary && latin1(from.subarray(0, CLASS_AT)) === latin1(to.subarray(0, CLASS_AT));

const slotCompleteEarly: Sabotage = {
  engine: (engine) =>
    replaceMethods(engine, {
      snapshot() {
        const snapshot = engine.snapshot();
        return replaceMethods(snapshot, {
          range(options, done) {
            if (!isKeysOfOneSlot(options)) return snapshot.range(options, done);
            snapshot.range({ ...options, rowsMax: 1 }, (result) => done({ ...result, complete: true }));
          },
        });
      },
    }),
};

const filterMissesLoadedKeys = patched(KeyIndex, (original) => ({
  omit(partition, hashCode) {
    if (this.hasAllKeys(0, SLOT_COUNT)) original.omit.call(this, partition, hashCode);
  },
}));

export const keyIndexBugs: readonly Bug[] = [
  {
    name: "slot-complete-early",
    what: "a slot that is loaded into the key index on demand counts as complete before its scan has ended",
    make: () => slotCompleteEarly,
    profile: "key-index",
    breaks: "replicas apply entries identically",
  },
  {
    name: "filter-misses-keys",
    what: "a full key index adds an omitted key to its Bloom filter only if all slots are complete",
    make: () => filterMissesLoadedKeys,
    profile: "key-index",
    breaks: "replicas apply entries identically",
  },
];
