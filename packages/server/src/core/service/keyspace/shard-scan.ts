import { keySlot } from "@sherd/client/protocol";
import { compareBytes, type RequestLimits, type Slot } from "../../base/index.ts";
import { type ErrorReply, err } from "../../execution/commands/index.ts";
import {
  decodeKeyScanReply,
  encodeKeyScanRequest,
  KEY_SCAN,
  type KeyScanRequest,
} from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyspaceClient, type ShardSlots, sendToShard } from "./shards.ts";

/** The position of an iteration over the keys. `cursorId` is defined by `KeyScanRequest`. */
export interface KeyPosition {
  readonly slot: Slot;
  readonly cursorId: number;
  /** The last key that the iteration has returned, if known. */
  readonly last?: Uint8Array | undefined;
}

export interface KeyQuery {
  readonly from: KeyPosition;
  readonly keysMax: number;
  readonly pattern: Uint8Array | undefined;
  readonly type?: KeyScanRequest["type"];
}

export interface ScanResult {
  readonly keys: readonly Uint8Array[];
  readonly examined: number;
  /** The position at which the iteration continues, or undefined at its end. */
  readonly next: KeyPosition | undefined;
}

/** Returns an error if the pattern is too long. */
export const checkPatternLength = (
  { length }: Uint8Array,
  { patternBytesMax }: RequestLimits,
): ErrorReply | undefined =>
  length > patternBytesMax ? err(`the pattern is longer than ${patternBytesMax} bytes`) : undefined;

const UNEXPECTED_REPLY = err(
  "the shard's leader sent an unexpected reply, because it runs a different version of sherd than this node; upgrade all nodes",
);

/**
 * Scans the next keys of an iteration, with one request to the shard that owns the next slot. `ranges` must be in
 * ascending order. If no slots are left, it returns false and never calls `done`. Otherwise `done` is called, possibly
 * synchronously.
 */
export function scanShard(
  client: KeyspaceClient,
  node: NodeApi,
  ranges: readonly ShardSlots[],
  { from, ...query }: KeyQuery,
  done: (result: ScanResult | ErrorReply) => void,
): boolean {
  const at = ranges.findIndex(({ to }) => to >= from.slot);
  const range = ranges[at];
  if (range === undefined) return false;
  const isInRange = from.slot >= range.from;
  const slot = isInRange ? from.slot : range.from;
  const args = encodeKeyScanRequest({ cursorId: isInRange ? from.cursorId : 0, toSlot: range.to, ...query });
  sendToShard(client, node, KEY_SCAN, slot, args, (reply) => {
    if (reply.type === "error") return done(reply);
    const result = decodeKeyScanReply(reply);
    if (result === undefined) return done(UNEXPECTED_REPLY);
    const following = ranges[at + 1];
    const next = result.next ?? (following && { slot: following.from, cursorId: 0 });
    const keys = withoutRepeats(result.keys, from);
    done({ keys, examined: result.examined, next: next && { ...next, last: keys.at(-1) ?? from.last } });
  });
  return true;
}

/**
 * Drops the keys that the iteration has already returned. They recur if the leader no longer knows the cursor, because
 * it then scans the slot from its beginning.
 */
function withoutRepeats(keys: readonly Uint8Array[], { slot, cursorId, last }: KeyPosition): readonly Uint8Array[] {
  if (cursorId === 0 || last === undefined || keySlot(last) !== slot) return keys;
  let at = 0;
  const again = (key: Uint8Array): boolean => keySlot(key) === slot && compareBytes(key, last) <= 0;
  while (at < keys.length && again(keys[at] as Uint8Array)) at += 1;
  return at === 0 ? keys : keys.slice(at);
}
