import { assert, SLOT_COUNT, type Slot } from "../../base/index.ts";
import { LISTED_KEYS_MAX } from "../../execution/commands/index.ts";
import {
  type KeyList,
  type KeysToList,
  LISTED_LONG_KEYS_BYTES_MAX,
  LISTING_BYTES_TARGET,
  longKeyBytesOf,
  NO_SLOT_KEYS,
  packSlotKeys,
  type SlotKeys,
  type SlotListing,
  type SlotsToList,
  slotKeysBytes,
} from "../../execution/state-machine/index.ts";
import {
  type KeyCursor,
  type Keyspace,
  type ScannedKey,
  type ScannedKeys,
  type Store,
} from "../../storage/store/index.ts";

const LAST_SLOT = (SLOT_COUNT - 1) as Slot;
/** These scan steps are larger than those of SCAN, because the shard's writes wait. */
const STEP_KEYS = 10_000;

/** Expiry times are read together with the values, so a step that needs them may read this much. */
const STEP_VALUE_BYTES: number = 8 * 1024 * 1024;

type ScanStep = (after: KeyCursor, toSlot: Slot, next: (scanned: ScannedKeys) => void) => void;

/**
 * Reads the wanted keys in several scan steps. The caller must apply nothing meanwhile, so that all steps see the same
 * state. `withExpiries` says that some keys may have a TTL. `isOver` returns true when the keys are no longer needed
 * and the keyspace may be gone.
 */
export function listKeys(
  store: Pick<Store, "scanKeys">,
  keyspace: Keyspace,
  {
    wanted,
    withExpiries,
    isOver,
  }: { readonly wanted: KeysToList; readonly withExpiries: boolean; readonly isOver: () => boolean },
  done: (list: KeyList) => void,
): void {
  const stored = keyspace.database(typeof wanted === "number" ? wanted : wanted.database);
  assert(stored !== undefined, "a database that has keys exists in the store");
  const limits = { keysMax: STEP_KEYS, withExpiries, ...(withExpiries && { valueBytesMax: STEP_VALUE_BYTES }) };
  const step: ScanStep = (after, toSlot, next) =>
    store.scanKeys(stored, { after, toSlot, ...limits }, (scanned) => {
      if (scanned !== undefined && !isOver()) next(scanned);
    });
  if (typeof wanted === "number") listDatabase(step, (keys) => done({ database: wanted, keys }));
  else listSlots(step, wanted, (listing) => done({ slots: wanted, listing }));
}

/** Ends early after the step that exceeds LISTED_LONG_KEYS_BYTES_MAX. */
function listDatabase(step: ScanStep, done: (keys: readonly ScannedKey[]) => void): void {
  const all: ScannedKey[] = [];
  let longKeyBytes = 0;
  const next = (scanned: ScannedKeys): void => {
    for (const key of scanned.keys) all.push(key);
    longKeyBytes += longKeyBytesOf(scanned.keys);
    if (scanned.complete || longKeyBytes > LISTED_LONG_KEYS_BYTES_MAX) done(all);
    else step(scanned.upTo, LAST_SLOT, next);
  };
  step({ slot: 0 as Slot, key: undefined }, LAST_SLOT, next);
}

/** Ends early at LISTING_BYTES_TARGET, or at a slot that is too large. */
function listSlots(step: ScanStep, { from, end }: SlotsToList, done: (listing: SlotListing) => void): void {
  const lastSlot = (end - 1) as Slot;
  const listing: (SlotKeys | null)[] = [];
  let bytes = 0;
  /** The keys so far of the first slot that is not in `listing`. */
  let open: ScannedKey[] = [];
  const isTooLarge = (): boolean => open.length > LISTED_KEYS_MAX || longKeyBytesOf(open) > LISTED_LONG_KEYS_BYTES_MAX;
  const closeSlotsBefore = (slot: number): void => {
    if (from + listing.length < slot) {
      const keys = isTooLarge() ? null : packSlotKeys(open);
      listing.push(keys);
      bytes += slotKeysBytes(keys);
      open = [];
    }
    while (from + listing.length < slot) listing.push(NO_SLOT_KEYS);
  };
  const next = (scanned: ScannedKeys): void => {
    for (const key of scanned.keys) {
      closeSlotsBefore(key.slot);
      open.push(key);
    }
    if (scanned.complete) closeSlotsBefore(end);
    else if (isTooLarge()) closeSlotsBefore(from + listing.length + 1);
    if (scanned.complete || bytes >= LISTING_BYTES_TARGET) done(listing);
    else step(scanned.upTo, lastSlot, next);
  };
  step({ slot: from as Slot, key: undefined }, lastSlot, next);
}
