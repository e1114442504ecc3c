import { assert, SLOT_COUNT, type Slot } from "../../base/index.ts";
import { LISTED_LONG_KEYS_BYTES_MAX, longKeyBytesOf } from "../../execution/state-machine/index.ts";
import type { KeyCursor, Keyspace, ScannedKey, Store } from "../../storage/store/index.ts";

const LAST_SLOT = (SLOT_COUNT - 1) as Slot;
/**
 * These scan steps are larger than those of SCAN, because each step visits all unflushed rows while the shard's writes
 * wait.
 */
const STEP_KEYS = 10_000;

/**
 * Reads all keys of a database in several scan steps. The caller must apply nothing meanwhile, so that all steps see
 * the same state. `withExpiries` says that some keys may have a TTL. `isOver` returns true when the keys are no longer
 * needed and the keyspace may be gone. The scan ends early after the step that exceeds LISTED_LONG_KEYS_BYTES_MAX.
 */
export function readAllKeys(
  store: Pick<Store, "scanKeys">,
  keyspace: Keyspace,
  {
    database,
    withExpiries,
    isOver,
  }: { readonly database: number; readonly withExpiries: boolean; readonly isOver: () => boolean },
  done: (keys: readonly ScannedKey[]) => void,
): void {
  const stored = keyspace.database(database);
  assert(stored !== undefined, "a database that has keys exists in the store");
  const all: ScannedKey[] = [];
  let longKeyBytes = 0;
  const scanFrom = (after: KeyCursor): void =>
    store.scanKeys(stored, { after, toSlot: LAST_SLOT, keysMax: STEP_KEYS, withExpiries }, (scanned) => {
      if (scanned === undefined || isOver()) return;
      for (const key of scanned.keys) all.push(key);
      longKeyBytes += longKeyBytesOf(scanned.keys);
      if (scanned.complete || longKeyBytes > LISTED_LONG_KEYS_BYTES_MAX) done(all);
      else scanFrom(scanned.upTo);
    });
  scanFrom({ slot: 0 as Slot, key: undefined });
}
