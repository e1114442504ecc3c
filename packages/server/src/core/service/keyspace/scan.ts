import {
  latin1,
  MIB,
  type RequestLimits,
  SCAN_STEP_KEYS_MAX,
  SLOT_COUNT,
  type Slot,
  type SlotSet,
} from "../../base/index.ts";
import {
  AsyncReply,
  array,
  bulk,
  bulkText,
  err,
  NOT_AN_INTEGER,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  valueTypeNamed,
  word,
} from "../../execution/commands/index.ts";
import { CURSOR_IDS_END } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { keysOfType } from "./keys-of-type.ts";
import { type Listing, planListing, slotOfPattern } from "./listing.ts";
import { checkPatternLength, type KeyPosition, scanShard } from "./shard-scan.ts";
import type { KeyspaceClient } from "./shards.ts";

/** A SCAN call returns what it has found after this many shard reads. */
export const SCAN_READS_MAX = 64;
/** A SCAN call returns once it has found this many bytes of keys. */
const SCAN_BYTES_MAX: number = 1 * MIB;
/** A SCAN call returns what it has found after this time. */
const SCAN_MS = 1_000;

/*
 * A SCAN cursor is `slot + 16384 * number`. `slot` is the next slot to read. If the iteration stopped inside that slot,
 * `number` is a handle that the slot's leader issued for the position. The leader remembers a bounded number of such
 * positions. A cursor between two slots needs no handle, and a scan stops inside a slot only if the slot has many keys.
 * Cursors are below 2^53, so clients may parse them as doubles.
 *
 * Guarantee: a key that exists from the first call to the last is returned at least once.
 * - Slots are read in ascending order, and the keys of a slot in byte order.
 * - Each shard read returns all keys between two cursors as of one moment. A key that exists throughout lies in the
 *   range of some read, and exists at that moment.
 * - An unknown handle restarts the slot, so no key is skipped but some are returned twice. A handle becomes unknown
 *   when the leader changes or restarts, or when it is evicted. Handles of different replicas never collide
 *   (`replica/scan-cursors`).
 * - On the cluster port, a node reads every slot that a recent topology may show there (`ListingScope`), and the slot
 *   of the cursor.
 *
 * Termination: every call advances by at least one key or slot unless it restarts a slot, so an iteration ends once
 * leaders are stable.
 */

const INVALID_CURSOR = err("invalid cursor");
const COUNT_DEFAULT = 10;

const START: KeyPosition = { slot: 0 as Slot, cursorId: 0 };

export interface ScanOptions {
  readonly pattern: Uint8Array | undefined;
  readonly count: number;
  /** The TYPE option. */
  readonly kind: string | undefined;
  /** The option SHARDS ALL, with which one node scans the whole cluster even on the cluster port. */
  readonly isOfAllShards: boolean;
}

/** The slots that an iteration has yet to read, and the form of its cursors. */
export interface Iteration {
  readonly from: KeyPosition;
  /** Set if the iteration reads only this slot. */
  readonly only: Slot | undefined;
  readonly cursorOf: (next: KeyPosition) => string;
}

const cursorOf = ({ cursorId, slot }: KeyPosition): string => String(cursorId * SLOT_COUNT + slot);

/** Handles SCAN. `uptimeMs` is a monotonic clock. */
export function scan(
  [cursor, ...args]: readonly Uint8Array[],
  caller: KeyspaceClient,
  node: NodeApi,
  uptimeMs: () => number,
): Reply | AsyncReply {
  const from = positionOf(cursor as Uint8Array);
  if (from === undefined) return INVALID_CURSOR;
  const options = scanOptions(args, node.requestLimits);
  if ("type" in options) return options;
  return scanFrom({ from, only: slotOfPattern(options.pattern), cursorOf }, options, caller, node, uptimeMs);
}

/** Runs one step of an iteration. The reply is that of SCAN: the next cursor, and the keys that were found. */
export function scanFrom(
  iteration: Iteration,
  { pattern, count, kind, isOfAllShards }: ScanOptions,
  caller: KeyspaceClient,
  node: NodeApi,
  uptimeMs: () => number,
): AsyncReply {
  const client = isOfAllShards
    ? { redirect: false, allowStale: caller.allowStale, database: caller.database ?? 0 }
    : caller;
  const until = uptimeMs() + SCAN_MS;
  const type = kind !== undefined && node.requestLimits.rules.scansByType ? valueTypeNamed(kind) : undefined;
  const keys: Uint8Array[] = [];
  let examined = 0;
  let bytes = 0;
  let reads = 0;
  let isAbandoned = false;
  const asyncReply = new AsyncReply(() => {
    isAbandoned = true;
  });
  const finish = (next?: KeyPosition): void =>
    asyncReply.complete(array([bulkText(next === undefined ? "0" : iteration.cursorOf(next)), array(keys.map(bulk))]));
  const addKeys = (listing: Listing, found: readonly Uint8Array[], next: KeyPosition | undefined): void => {
    for (const key of found) {
      bytes += key.length;
      keys.push(key);
    }
    const enough = examined >= count || bytes >= SCAN_BYTES_MAX || reads >= SCAN_READS_MAX;
    if (next === undefined || enough || uptimeMs() >= until) return finish(next);
    scanNext(listing, next);
  };
  const scanNext = (listing: Listing, from: KeyPosition): void => {
    const keysMax = Math.min(count - examined, SCAN_STEP_KEYS_MAX);
    const asked = scanShard(listing.reader, node, listing.ranges, { from, keysMax, pattern, type }, (result) => {
      if (isAbandoned) return;
      if ("type" in result) return asyncReply.complete(result);
      reads += 1;
      examined += result.examined;
      if (kind === undefined || type !== undefined) return addKeys(listing, result.keys, result.next);
      keysOfType(listing.reader, node, result.keys, kind, (found) => {
        if (isAbandoned) return;
        if ("type" in found) asyncReply.complete(found);
        else addKeys(listing, found, result.next);
      });
    });
    if (!asked) finish();
  };
  const { from, only } = iteration;
  const range = { from: only ?? from.slot, to: only ?? SLOT_COUNT - 1 };
  planListing(client, node, { range, extra: () => extraSlotsOf(iteration, node) }, (listing) => {
    if ("type" in listing) asyncReply.complete(listing);
    else if (!isAbandoned) scanNext(listing, from);
  });
  return asyncReply;
}

/** Returns the slots that a call on the cluster port covers even if another node leads them. */
function extraSlotsOf({ from, only }: Iteration, { listingScope }: NodeApi): SlotSet {
  const isFirstCall = from === START;
  // A scan of one slot needs only its cursor to finish, so it does not keep the node's former slots from expiring.
  const slots = only === undefined ? listingScope.slotsOfScan(isFirstCall) : listingScope.slots();
  return isFirstCall ? slots : slots.add([{ from: from.slot, to: from.slot }]);
}

/** Parses the arguments after the cursor. */
export function scanOptions(args: readonly Uint8Array[], limits: RequestLimits): ScanOptions | Reply {
  let pattern: Uint8Array | undefined;
  let count = COUNT_DEFAULT;
  let kind: string | undefined;
  let isOfAllShards = false;
  for (let at = 0; at < args.length; at += 2) {
    const value = args[at + 1];
    if (value === undefined) return SYNTAX_ERROR;
    switch (word(args[at] as Uint8Array)) {
      case "count": {
        const given = parseInt64(value);
        if (given === undefined) return NOT_AN_INTEGER;
        if (given < 1n) return SYNTAX_ERROR;
        count = Number(given);
        break;
      }
      case "match": {
        const error = checkPatternLength(value, limits);
        if (error !== undefined) return error;
        // Copy the pattern, because it is sent with every read.
        pattern = value.slice();
        break;
      }
      case "type":
        kind = word(value);
        break;
      case "shards":
        if (word(value) !== "all") return SYNTAX_ERROR;
        isOfAllShards = true;
        break;
      default:
        return SYNTAX_ERROR;
    }
  }
  return { pattern, count, kind, isOfAllShards };
}

const CURSOR = /^\d{1,20}$/;
const CURSOR_END = 2n ** 64n;

/**
 * Returns undefined for an invalid cursor. A cursor that this cluster did not issue starts at the beginning of its
 * slot.
 */
function positionOf(bytes: Uint8Array): KeyPosition | undefined {
  const text = bytes.length <= 20 ? latin1(bytes) : "";
  if (!CURSOR.test(text)) return undefined;
  const cursor = BigInt(text);
  if (cursor >= CURSOR_END) return undefined;
  if (cursor === 0n) return START;
  const cursorId = cursor / BigInt(SLOT_COUNT);
  return {
    slot: Number(cursor % BigInt(SLOT_COUNT)) as Slot,
    cursorId: cursorId < CURSOR_IDS_END ? Number(cursorId) : 0,
  };
}
