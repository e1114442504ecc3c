import { keySlot } from "@sherd/client";
import { CHECKPOINT_PREFIX } from "../../core/archive/index.ts";
import { databasesToRead, type Store, scanAllKeys } from "../data/index.ts";

export type SlotRanges = readonly (readonly [from: number, to: number])[];

export const hasSlot = (ranges: SlotRanges, slot: number): boolean =>
  ranges.some(([from, to]) => from <= slot && slot <= to);

/** The part of the target that one source fills. Nothing else may write there. */
export interface Scope {
  /** The only database that is copied, and where its keys go. Undefined means all, each to the same number. */
  readonly only: { readonly from: number; readonly to: number } | undefined;
  /** The slots of one master of a Redis Cluster. Undefined means all. */
  readonly slots?: SlotRanges | undefined;
}

/** The target's database for one of the source, or undefined if that is not copied. */
export const databaseIn = ({ only }: Scope, database: number): number | undefined =>
  only === undefined ? database : only.from === database ? only.to : undefined;

const CHECKPOINT_PREFIX_BYTES = [...Buffer.from(CHECKPOINT_PREFIX)];

export const isCheckpointKey = (key: Uint8Array): boolean =>
  key.length >= CHECKPOINT_PREFIX.length && CHECKPOINT_PREFIX_BYTES.every((byte, at) => key[at] === byte);

function contains({ slots }: Scope, key: Uint8Array): boolean {
  if (isCheckpointKey(key)) return false;
  return slots === undefined || hasSlot(slots, keySlot(key));
}

/** Calls `take` with the target's keys in the scope, and with the store of their database. */
export async function scanScope(
  target: Store,
  scope: Scope,
  take: (store: Store, keys: readonly Uint8Array[]) => Promise<void>,
): Promise<void> {
  for (const database of scope.only === undefined ? await databasesToRead(target) : [scope.only.to]) {
    const store = await target.openDatabase(database);
    try {
      await scanAllKeys(store, (keys) =>
        take(
          store,
          keys.filter((key) => contains(scope, key)),
        ),
      );
    } finally {
      store.destroy();
    }
  }
}

/** Deletes the keys one by one. FLUSHALL would also delete those of the other masters. */
export const deleteKeys = (target: Store, scope: Scope): Promise<void> =>
  scanScope(target, scope, async (store, keys) => {
    const remove = async (key: Uint8Array): Promise<void> => {
      const reply = await store.call(key, ["UNLINK", key]);
      if (typeof reply !== "number") throw store.failure("storing", key, reply);
    };
    await Promise.all(keys.map(remove));
  });
