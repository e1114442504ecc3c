import { keySlot } from "@sherd/client/protocol";
import { databaseOf, hashSlotOf, hasMultiSlotFlag, latin1, latin1Bytes } from "../../../base/index.ts";
import { array, bulk, integer, NIL, OK, observing, type Reply } from "../../../execution/commands/index.ts";
import { databaseIn, keyIn, nameIn } from "../../../execution/commands/testing/names.ts";
import {
  CLEAR_KEYS,
  decodeKeyScanRequest,
  decodeLastSlot,
  encodeKeyScanReply,
  KEY_SCAN,
  LAST_BATCH,
  RANDOM_KEY,
  SHARD_KEYS,
  SLOT_KEYS,
  SWAP,
} from "../../../execution/state-machine/index.ts";
import type { NodeApi, Request } from "../../../node/index.ts";
import type { Row } from "../../../storage/store/index.ts";

/**
 * Simulates a shard's reply to a request on its whole keyspace, from a Map of the whole store. Returns undefined for
 * other requests. A position is the number of keys already returned from its slot. Patterns are ignored.
 */
export function keysReply(node: NodeApi, rows: Map<string, Row>, request: Request): Reply | undefined {
  const group = node.shardOf(request.slot);
  const database = databaseOf(request.slot);
  const slotOf = (key: string): Request["slot"] => keySlot(latin1Bytes(key)) as Request["slot"];
  const all = [...rows.keys()].filter((name) => node.shardOf(slotOf(keyIn(name))) === group);
  const keys = all.filter((name) => databaseIn(name) === database).map(keyIn);
  const nameOf = (key: string): string => nameIn(database, key);
  switch (request.spec) {
    case CLEAR_KEYS:
      for (const name of hasMultiSlotFlag(request.slot) ? keys.map(nameOf) : all) rows.delete(name);
      return OK;
    case SWAP: {
      const pair = [...(request.args[0] as Uint8Array)];
      const swapped = all.map((name) => [name, pair[1 - pair.indexOf(databaseIn(name))]] as const);
      const kept = swapped.map(([name, to]) => [nameIn(to ?? databaseIn(name), keyIn(name)), rows.get(name)] as const);
      for (const name of all) rows.delete(name);
      for (const [name, row] of kept) rows.set(name, row as Row);
      return OK;
    }
    // The fake node keeps no history, so the keys always appear unchanged.
    case observing.probe:
    case observing.confirm:
      return array([integer(1), integer(0), integer(request.args.filter((key) => keys.includes(latin1(key))).length)]);
    case SHARD_KEYS:
      if (request.args[0] === LAST_BATCH) return integer(0);
      return integer(keys.length);
    case SLOT_KEYS:
      return countSlots(node, request, keys.map(slotOf));
    case RANDOM_KEY:
      return keys[0] === undefined ? NIL : bulk(latin1Bytes(keys[0]));
    case KEY_SCAN: {
      const page = decodeKeyScanRequest(request.args);
      if (page === undefined) return array([]);
      const first = hashSlotOf(request.slot);
      const inOrder = keys.map((key) => ({ key, slot: slotOf(key) })).sort((a, b) => a.slot - b.slot);
      const behind = inOrder.filter(({ slot }) => slot >= first && slot <= page.toSlot).slice(page.cursorId);
      const found = behind.slice(0, page.keysMax);
      const next = behind.length > found.length ? { slot: first, cursorId: page.cursorId + found.length } : undefined;
      return encodeKeyScanReply({ keys: found.map(({ key }) => latin1Bytes(key)), examined: found.length, next });
    }
    default:
      return undefined;
  }
}

function countSlots(node: NodeApi, { slot, args: [last] }: Request, slots: readonly number[]): Reply {
  const from = hashSlotOf(slot);
  const lastSlot = last === undefined ? from : decodeLastSlot(last);
  let end = from + 1;
  while (end <= lastSlot && node.shardOf(end as Request["slot"]) === node.shardOf(slot)) end += 1;
  const count = integer(slots.filter((one) => one >= from && one < end).length);
  return last === undefined ? count : array([count, integer(end)]);
}
