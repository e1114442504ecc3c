/**
 * Internal reads about a shard's keys as a whole, and the formats of their arguments and replies
 * (docs/formats/messages.md). Nodes send them for SCAN, KEYS, DBSIZE, RANDOMKEY, CLUSTER GETKEYSINSLOT, blocking
 * commands, moves of slots and cluster snapshots. The replica answers them outside the log.
 */

import {
  ByteReader,
  ByteWriter,
  DATABASES,
  latin1,
  latin1Bytes,
  REQUEST_LIMITS,
  SCAN_STEP_KEYS_MAX,
  SLOT_COUNT,
  type Slot,
  u16At,
} from "../../base/index.ts";
import { RowKind } from "../../storage/store/index.ts";
import {
  array,
  type BlockingRequest,
  bulk,
  type CommandSpec,
  defineInternalCommand,
  integer,
  NO_KEYS,
  type Reply,
  STORED_TYPES,
  slotFor,
} from "../commands/index.ts";
import { TRANSFER_STEP_CODEC } from "./moves/format.ts";
import { decodeSlotLoads } from "./moves/slot-stats.ts";
import { Opcode } from "./opcodes.ts";
import { SNAPSHOT_READ_CODEC } from "./reads/cluster-snapshot-format.ts";
import { KEY_VIEW, LOCKED_KEY_VIEW, VIEW_REQUEST_CODEC } from "./reads/key-view-format.ts";
import { INDEX_STATE, INDEX_STATUS, SEARCH, SEARCH_REQUEST_CODEC } from "./reads/search-reads.ts";
import { tryDecode } from "./two-phase/decode-argument.ts";
import type { DatabaseKeys } from "./types.ts";

function read(name: string, opcode: number): CommandSpec {
  return defineInternalCommand({ name, opcode, level: 1, arity: -1, flags: ["readonly"], keys: NO_KEYS });
}

/** Returns the next keys of a scan over a range of slots, which begins at the request's slot. */
export const KEY_SCAN: CommandSpec = read("keys.page", Opcode.keyScan);
/**
 * Returns the number of keys that the shard has in the request's database. With ALL_DATABASES as its argument, it
 * returns the counts of every database (`encodeDatabaseCounts`). With LAST_BATCH, it returns the counter of the shard's
 * last cross-shard batch. In each case, it first waits for the batch that holds locks.
 */
export const SHARD_KEYS: CommandSpec = read("keys.shard", Opcode.shardKeys);
/**
 * Returns the number of keys in the request's slot. With `encodeLastSlot` as its argument, it also counts the following
 * slots up to that one, for as long as the shard owns them. It then returns the count and the next slot.
 */
export const SLOT_KEYS: CommandSpec = read("keys.slot", Opcode.slotKeys);
/** Returns a random key of the shard, or nil. */
export const RANDOM_KEY: CommandSpec = read("keys.random", Opcode.randomKey);

/**
 * A long poll for a blocked client. It returns a `KeyOffer` when one of the keys is ready, or 0 after a while; the node
 * then polls again.
 */
export const KEY_WAIT: CommandSpec = read("keys.wait", Opcode.keyWait);

/** Returns the next chunk of a transfer of slots (`moves/format.ts`). The coordinator sends it. */
export const EXPORT_ROWS: CommandSpec = read("slots.export", Opcode.exportRows);

/**
 * Returns the statistics (`moves/slot-stats.ts`) of the slots from the request's slot up to `encodeLastSlot`. With
 * WITHOUT_SIZES as the second argument, their `diskBytes` are not measured, and are 0.
 */
export const SLOT_STATS: CommandSpec = { ...read("slots.stats", Opcode.slotStats), level: 3 };
/** Adds the coordinator's counts (`encodeSlotLoads`) to the statistics of slots. */
export const SLOT_LOAD: CommandSpec = { ...read("slots.load", Opcode.slotLoad), level: 9 };

/** Returns pinned rows of a cluster snapshot (`reads/cluster-snapshot-format.ts`). */
export const SNAPSHOT_READ: CommandSpec = { ...read("snapshot.read", Opcode.snapshotRead), level: 3 };
/** Replies when the node has flushed its store. */
export const SNAPSHOT_FLUSH: CommandSpec = { ...read("snapshot.flush", Opcode.snapshotFlush), level: 3 };
/** Returns a new cluster snapshot. The coordinator answers it. The argument is a random token. */
export const SNAPSHOT_OPEN: CommandSpec = { ...read("snapshot.open", Opcode.snapshotOpen), level: 3 };

const KEY_READS = [
  SNAPSHOT_READ,
  SNAPSHOT_FLUSH,
  SNAPSHOT_OPEN,
  SLOT_STATS,
  SLOT_LOAD,
  EXPORT_ROWS,
  KEY_SCAN,
  KEY_VIEW,
  LOCKED_KEY_VIEW,
  SHARD_KEYS,
  SLOT_KEYS,
  RANDOM_KEY,
  KEY_WAIT,
  SEARCH,
  INDEX_STATUS,
  INDEX_STATE,
] as const;

/** Finds one of the reads above by its opcode. */
export const keyReadOf = (opcode: number): CommandSpec | undefined => KEY_READS.find((spec) => spec.opcode === opcode);

export const encodeLastSlot = (slot: number): Uint8Array => Uint8Array.of(slot & 0xff, slot >>> 8);
export const decodeLastSlot = (bytes: Uint8Array): number => u16At(bytes, 0);

/** The optional argument of SLOT_STATS. */
export const WITHOUT_SIZES: Uint8Array = new Uint8Array(0);

/** An optional argument of SHARD_KEYS. Releases before 0.9.0 reply to it with an error. */
export const LAST_BATCH: Uint8Array = Uint8Array.of(2);
/** An optional argument of SHARD_KEYS. Releases before 0.3.0 reply to it with an error. */
export const ALL_DATABASES: Uint8Array = Uint8Array.of(1);

/** The number of keys that a shard has in one database, and how many of them have a TTL. */
type DatabaseCounts = Pick<DatabaseKeys, "keys" | "expiring">;

/** `databases` is indexed by the database's number, and so is the result of `decodeDatabaseCounts`. */
export const encodeDatabaseCounts = (databases: readonly DatabaseCounts[]): Reply =>
  array(databases.flatMap(({ keys, expiring }) => [integer(keys), integer(expiring)]));

/** Returns undefined for any other reply, such as an error. */
export function decodeDatabaseCounts(reply: Reply): DatabaseCounts[] | undefined {
  if (reply.type !== "array") return undefined;
  const numbers = reply.items.flatMap((item) => (item.type === "integer" ? [Number(item.value)] : []));
  if (numbers.length !== 2 * DATABASES) return undefined;
  return Array.from({ length: DATABASES }, (_, database) => ({
    keys: numbers[2 * database] as number,
    expiring: numbers[2 * database + 1] as number,
  }));
}

/** The ids of scan cursors are below this number, so that an id and a slot together fit into a double. */
export const CURSOR_IDS_END: number = 2 ** 39;

type ValueType = keyof typeof STORED_TYPES;
const VALUE_TYPES = Object.keys(STORED_TYPES) as ValueType[];

export interface KeyScanRequest {
  /**
   * The id of the cursor, given out by the replica, at which to continue within the first slot. 0 starts at the slot's
   * first key.
   */
  readonly cursorId: number;
  /** The last slot to scan. */
  readonly toSlot: Slot;
  /** About this many keys are examined. The keys of a small slot are always returned together. */
  readonly keysMax: number;
  /** A glob pattern that the returned keys must match, if any. */
  readonly pattern: Uint8Array | undefined;
  /** The type that they must have, if any. It needs the rule `scansByType`. */
  readonly type?: ValueType | undefined;
}

export interface KeyScanReply {
  readonly keys: readonly Uint8Array[];
  /** How many keys were examined. */
  readonly examined: number;
  /** Where to continue. It is undefined when all slots have been scanned. */
  readonly next: { readonly slot: Slot; readonly cursorId: number } | undefined;
}

const TWO_32 = 2 ** 32;
/** The request has a u48 cursor id, the u16 last slot and a u32 count. The name of a type may follow. */
const REQUEST_BYTES = 12;

export function encodeKeyScanRequest({ cursorId, toSlot, keysMax, pattern, type }: KeyScanRequest): Uint8Array[] {
  const out = new ByteWriter(REQUEST_BYTES);
  out.u32(cursorId % TWO_32);
  out.u16(Math.floor(cursorId / TWO_32));
  out.u16(toSlot);
  out.u32(keysMax);
  if (type !== undefined) out.bytes(latin1Bytes(type));
  return pattern === undefined ? [out.copy()] : [out.copy(), pattern];
}

/** Returns undefined for malformed arguments. */
export function decodeKeyScanRequest(args: readonly Uint8Array[]): KeyScanRequest | undefined {
  const [fields, pattern] = args;
  if (fields === undefined || fields.length < REQUEST_BYTES || args.length > 2) return undefined;
  const name = fields.length > REQUEST_BYTES ? fields.subarray(REQUEST_BYTES) : undefined;
  const type = name && VALUE_TYPES.find((one) => one.length === name.length && one === latin1(name));
  if (name !== undefined && type === undefined) return undefined;
  if (pattern !== undefined && pattern.length > REQUEST_LIMITS.patternBytesMax) return undefined;
  const input = new ByteReader(fields);
  const cursorId = input.u32() + input.u16() * TWO_32;
  const toSlot = input.u16() as Slot;
  const keysMax = input.u32();
  if (cursorId >= CURSOR_IDS_END || toSlot >= SLOT_COUNT || keysMax < 1 || keysMax > SCAN_STEP_KEYS_MAX)
    return undefined;
  return { cursorId, toSlot, keysMax, pattern, type };
}

/** Whether the arguments are valid for the read. */
export function isValidKeyRead(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (spec === SLOT_STATS)
    return args[0]?.length === 2 && (args.length === 1 || (args.length === 2 && args[1]?.length === 0));
  if (spec === SLOT_LOAD) return args.length === 1 && decodeSlotLoads(args[0] as Uint8Array) !== undefined;
  if (spec === SNAPSHOT_OPEN || spec === INDEX_STATUS) return args.length === 1;
  if (spec === INDEX_STATE) return args.length === 0;
  if (spec === SEARCH) return args.length > 2 && tryDecode(SEARCH_REQUEST_CODEC, args[0] as Uint8Array) !== undefined;
  if (spec === SNAPSHOT_READ)
    return args.length === 1 && tryDecode(SNAPSHOT_READ_CODEC, args[0] as Uint8Array) !== undefined;
  if (spec === KEY_VIEW || spec === LOCKED_KEY_VIEW)
    return args.length === 1 && tryDecode(VIEW_REQUEST_CODEC, args[0] as Uint8Array) !== undefined;
  if (spec === KEY_WAIT) return isValidKeyWait(args);
  if (spec === SHARD_KEYS && args.length === 1)
    return args[0]?.length === 1 && (args[0][0] === ALL_DATABASES[0] || args[0][0] === LAST_BATCH[0]);
  if (spec === SLOT_KEYS && args.length === 1) return args[0]?.length === 2;
  if (spec === EXPORT_ROWS)
    return args.length === 1 && tryDecode(TRANSFER_STEP_CODEC, args[0] as Uint8Array) !== undefined;
  return spec === KEY_SCAN ? decodeKeyScanRequest(args) !== undefined : args.length === 0;
}

function isValidKeyWait([fields, ...keys]: readonly Uint8Array[]): boolean {
  if (keys.length === 0 || (fields?.length !== WAIT_BYTES && fields?.length !== WAIT_WITH_ID_BYTES)) return false;
  return (
    fields[0] !== RowKind.stream || (keys.length % 2 === 0 && keys.every((one, at) => at % 2 === 0 || one.length > 0))
  );
}

/**
 * The request has the u8 row kind, the u32 milliseconds that the client has waited and will still wait, and the u32
 * number of elements that it takes.
 */
const WAIT_BYTES = 13;
/** From format level 3 on, the u64 id of the poll may follow. */
const WAIT_WITH_ID_BYTES: number = WAIT_BYTES + 8;
/**
 * A poll without an id cannot be withdrawn. If its client declines an offer, the key's oldest offer is released
 * instead.
 */
export const NO_POLL_ID = 0;
const U32_MAX = 2 ** 32 - 1;

/**
 * Encodes the arguments of KEY_WAIT. For streams, each key is followed by its condition. Without `leftMs` the client
 * waits indefinitely. A `leftMs` of 0 says that the client has stopped waiting, and declines the rest of its offer.
 */
export function encodeKeyWait(
  { kind, keys, keyConditions, countMax }: Pick<BlockingRequest, "kind" | "keys" | "keyConditions" | "countMax">,
  waitedMs: number,
  leftMs: number = U32_MAX,
  pollId: number = NO_POLL_ID,
): Uint8Array[] {
  const out = new ByteWriter(WAIT_WITH_ID_BYTES);
  out.u8(kind);
  out.u32(Math.min(U32_MAX, Math.max(0, Math.floor(waitedMs))));
  out.u32(Math.min(U32_MAX, Math.max(0, Math.ceil(leftMs))));
  out.u32(Math.min(U32_MAX, countMax));
  if (pollId !== NO_POLL_ID) out.u64(pollId);
  return [
    out.copy(),
    ...(keyConditions === undefined ? keys : keys.flatMap((key, at) => [key, keyConditions[at] as Uint8Array])),
  ];
}

/** A key that a client is blocked on. */
export interface BlockingKey {
  readonly slot: Slot;
  readonly key: Uint8Array;
  /** For a stream: the condition that its entries must meet. */
  readonly condition: Uint8Array | undefined;
}

export interface KeyWait {
  readonly kind: number;
  readonly waitedMs: number;
  readonly leftMs: number;
  readonly pollId: number;
  readonly countMax: number;
  readonly keys: readonly BlockingKey[];
}

/** Tells a blocked client that a key is ready. */
export interface KeyOffer {
  /** The index of that key among the keys of the request. */
  readonly at: number;
  /** How many of the key's elements this client may take. */
  readonly countMax: number;
  /** Another stream of the request may have entries too, which belong in the same reply. */
  readonly hasOtherStreams?: boolean;
}

export const encodeKeyOffer = ({ at, countMax, hasOtherStreams }: KeyOffer): Reply =>
  array([integer(at), integer(Math.min(U32_MAX, countMax)), ...(hasOtherStreams === true ? [integer(1)] : [])]);

/** Returns undefined if no key is ready yet. */
export function decodeKeyOffer(reply: Reply): KeyOffer | undefined {
  const [at, countMax, others] = reply.type === "array" ? reply.items : [];
  return at?.type === "integer" && countMax?.type === "integer"
    ? { at: Number(at.value), countMax: Number(countMax.value), hasOtherStreams: others !== undefined }
    : undefined;
}

/** The caller must have checked the arguments with `isValidKeyRead`. */
export function decodeKeyWait(commandSlot: Slot, [fields, ...keys]: readonly Uint8Array[]): KeyWait {
  const input = new ByteReader(fields as Uint8Array);
  const [kind, waitedMs, leftMs, countMax] = [input.u8(), input.u32(), input.u32(), input.u32()];
  // Only the low 48 bits count, so that any eight bytes are a valid id.
  const pollId = input.remaining === 0 ? NO_POLL_ID : input.u32() + input.u16() * TWO_32;
  const hasConditions = kind === RowKind.stream;
  const blockingKeys: BlockingKey[] = [];
  for (let at = 0; at < keys.length; at += hasConditions ? 2 : 1) {
    const key = keys[at] as Uint8Array;
    blockingKeys.push({ slot: slotFor(commandSlot, key), key, condition: hasConditions ? keys[at + 1] : undefined });
  }
  return { kind, waitedMs, leftMs, pollId, countMax, keys: blockingKeys };
}

export const encodeKeyScanReply = ({ keys, examined, next }: KeyScanReply): Reply =>
  array([integer(next?.slot ?? SLOT_COUNT), integer(next?.cursorId ?? 0), integer(examined), array(keys.map(bulk))]);

/** Returns undefined for a malformed reply. */
export function decodeKeyScanReply(reply: Reply): KeyScanReply | undefined {
  if (reply.type !== "array") return undefined;
  const [slot, cursorId, examined, keyList] = reply.items;
  if (slot?.type !== "integer" || cursorId?.type !== "integer" || examined?.type !== "integer") return undefined;
  if (keyList?.type !== "array") return undefined;
  const keys: Uint8Array[] = [];
  for (const item of keyList.items) {
    if (item.type !== "bulk") return undefined;
    keys.push(item.bytes);
  }
  const at = { slot: Number(slot.value) as Slot, cursorId: Number(cursorId.value) };
  return { keys, examined: Number(examined.value), next: at.slot < SLOT_COUNT ? at : undefined };
}
