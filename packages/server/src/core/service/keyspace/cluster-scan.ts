import { hashTagOfSlot, latin1, latin1Bytes, SLOT_COUNT, type Slot } from "../../base/index.ts";
import {
  type AsyncReply,
  array,
  bulkText,
  err,
  parseInt64,
  quoted,
  type Reply,
  SYNTAX_ERROR,
  slotOfKey,
  valueTypeNamed,
  word,
} from "../../execution/commands/index.ts";
import { CURSOR_IDS_END } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { slotOfPattern } from "./listing.ts";
import { scanFrom, scanOptions } from "./scan.ts";
import type { KeyPosition } from "./shard-scan.ts";
import type { KeyspaceClient } from "./shards.ts";

/*
 * CLUSTERSCAN is a SCAN of all shards with Valkey's form of cursor, `0-{tag}-number`. The hash tag selects the next
 * slot, so a cluster client that routes the cursor like a key reaches that slot's leader. Any other node answers as
 * well.
 */

const CURSOR = /^[^-{]*-(\{[^}]+\})-(\d{1,20})$/;
const CURSOR_BYTES_MAX = 128;

const INVALID_CURSOR = err("Invalid cursor");
const INVALID_SLOT = err("Invalid or out of range slot");
const SLOT_REPEATED = err("SLOT option can only be specified once");
const SLOT_MISMATCH = err("Cursor slot mismatch with SLOT argument");
const NOTHING = array([bulkText("0"), array([])]);

const cursorOf = ({ slot, cursorId }: KeyPosition): string => `0-${hashTagOfSlot(slot)}-${cursorId}`;

/** Returns undefined for the cursor 0. */
function positionOf(cursor: Uint8Array): KeyPosition | Reply | undefined {
  const text = cursor.length <= CURSOR_BYTES_MAX ? latin1(cursor) : "";
  if (text === "0") return undefined;
  const [, tag, cursorId] = CURSOR.exec(text) ?? [];
  if (tag === undefined) return INVALID_CURSOR;
  return { slot: slotOfKey(latin1Bytes(tag)), cursorId: Number(cursorId) < CURSOR_IDS_END ? Number(cursorId) : 0 };
}

/** Separates the option SLOT from those that SCAN has too. */
function splitOptions(args: readonly Uint8Array[]): { slot: Slot | undefined; others: Uint8Array[] } | Reply {
  const others: Uint8Array[] = [];
  let slot: Slot | undefined;
  for (let at = 0; at < args.length; at += 2) {
    const [name, value] = [args[at] as Uint8Array, args[at + 1]];
    if (value === undefined) return SYNTAX_ERROR;
    // SCAN accepts any name and finds nothing, as in Redis 7.
    if (word(name) === "type" && valueTypeNamed(word(value)) === undefined)
      return err(`unknown type name '${quoted(value)}'`);
    if (word(name) !== "slot") others.push(name, value);
    else if (slot !== undefined) return SLOT_REPEATED;
    else {
      const number = parseInt64(value);
      if (number === undefined || number < 0n || number >= SLOT_COUNT) return INVALID_SLOT;
      slot = Number(number) as Slot;
    }
  }
  return { slot, others };
}

export function clusterScan(
  [cursor, ...args]: readonly Uint8Array[],
  client: KeyspaceClient,
  node: NodeApi,
  uptimeMs: () => number,
): Reply | AsyncReply {
  const given = splitOptions(args);
  if ("type" in given) return given;
  const options = scanOptions(given.others, node.requestLimits);
  if ("type" in options) return options;
  const position = positionOf(cursor as Uint8Array);
  if (position !== undefined && "type" in position) return position;
  if (position !== undefined && (given.slot ?? position.slot) !== position.slot) return SLOT_MISMATCH;
  const only = given.slot ?? slotOfPattern(options.pattern);
  if (only !== undefined && (slotOfPattern(options.pattern) ?? only) !== only) return NOTHING;
  const from = position ?? { slot: only ?? (0 as Slot), cursorId: 0 };
  const iteration = { from, only, cursorOf };
  return scanFrom(iteration, { ...options, isOfAllShards: true }, client, node, uptimeMs);
}
