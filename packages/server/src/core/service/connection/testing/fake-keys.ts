import { keySlot } from "@sherd/client/protocol";
import { ALL_SLOTS, databaseOf, hashSlotOf, hasMultiSlotFlag, latin1, latin1Bytes } from "../../../base/index.ts";
import {
  array,
  bulk,
  integer,
  NIL,
  OK,
  observing,
  type Reply,
  valueTypeOfKind,
  wholeKeyspace,
} from "../../../execution/commands/index.ts";
import { databaseIn, keyIn, nameIn } from "../../../execution/commands/testing/names.ts";
import {
  CLEAR_KEYS,
  decodeKeyScanRequest,
  decodeLastSlot,
  EMPTY_VIEW_REPLY,
  encodeKeyScanReply,
  KEY_SCAN,
  KEY_VIEW,
  LAST_BATCH,
  RANDOM_KEY,
  SHARD_KEYS,
  SLOT_KEYS,
  VIEW_REPLIES_CODEC,
  VIEW_REPLY_CODEC,
  VIEW_REQUEST_CODEC,
  type ViewReply,
} from "../../../execution/state-machine/index.ts";
import type { NodeApi, Request } from "../../../node/index.ts";
import type { Row } from "../../../storage/store/index.ts";

/**
 * Simulates the reply to a request on the whole keyspace, from a Map of the whole store. Returns undefined for
 * other requests. A position is the number of keys already returned from its slot. Patterns are ignored.
 */
export function keysReply(node: NodeApi, rows: Map<string, Row>, request: Request): Reply | undefined {
  if (request.spec === KEY_VIEW) {
    if (request.shard !== undefined) return bulk(VIEW_REPLY_CODEC.encode(viewOf(node, rows, request)));
    const views = node.map.shards.map(
      ({ group }) => [group, viewOf(node, rows, { ...request, shard: group })] as const,
    );
    return bulk(VIEW_REPLIES_CODEC.encode(new Map(views)));
  }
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
    case wholeKeyspace.flushall:
      rows.clear();
      return OK;
    case wholeKeyspace.flushdb:
      for (const name of rows.keys()) if (databaseIn(name) === database) rows.delete(name);
      return OK;
    case wholeKeyspace.swapdb: {
      const pair = request.args.map((arg) => Number(latin1(arg)));
      const swapped = [...rows.keys()].map((name) => [name, pair[1 - pair.indexOf(databaseIn(name))]] as const);
      const kept = swapped.map(([name, to]) => [nameIn(to ?? databaseIn(name), keyIn(name)), rows.get(name)] as const);
      rows.clear();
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
      const typeOf = (key: string): unknown => valueTypeOfKind((rows.get(nameOf(key)) as Row).kind);
      const typed = found.filter(({ key }) => page.type === undefined || typeOf(key) === page.type);
      return encodeKeyScanReply({ keys: typed.map(({ key }) => latin1Bytes(key)), examined: found.length, next });
    }
    default:
      return undefined;
  }
}

/** A view has all its keys in the first reply. */
function viewOf(node: NodeApi, rows: Map<string, Row>, { shard, args }: Request): ViewReply {
  const asked = VIEW_REQUEST_CODEC.decode(args[0] as Uint8Array);
  if ("id" in asked) return EMPTY_VIEW_REPLY;
  const { from, to } = asked.action === "open" ? asked.slots : ALL_SLOTS;
  const found = [...rows.keys()]
    .filter((name) => databaseIn(name) === asked.database)
    .map((name) => latin1Bytes(keyIn(name)))
    .map((key) => ({ key, slot: keySlot(key) as Request["slot"] }))
    .filter(({ slot }) => node.shardOf(slot) === shard && slot >= from && slot <= to)
    .sort((a, b) => a.slot - b.slot);
  const owned = node.map.shards.find(({ group }) => group === shard)?.slots ?? [];
  const keys = asked.action === "open" ? found.map(({ key }) => key) : [];
  return { ...EMPTY_VIEW_REPLY, owned, keyCount: found.length, keys };
}

function countSlots(node: NodeApi, { slot, args: [last] }: Request, slots: readonly number[]): Reply {
  const from = hashSlotOf(slot);
  const lastSlot = last === undefined ? from : decodeLastSlot(last);
  let end = from + 1;
  while (end <= lastSlot && node.shardOf(end as Request["slot"]) === node.shardOf(slot)) end += 1;
  const count = integer(slots.filter((one) => one >= from && one < end).length);
  return last === undefined ? count : array([count, integer(end)]);
}
