/** The messages with which KEYS and DBSIZE read all shards at one moment (docs/formats/messages.md). */

import {
  type ByteReader,
  type ByteWriter,
  type GroupId,
  groupId,
  KEY_BYTES_MAX,
  latin1,
  latin1Bytes,
  REQUEST_LIMITS,
  ShortInput,
  SLOT_COUNT,
  type Slot,
  type SlotRange,
} from "../../../base/index.ts";
import type { KeyCursor } from "../../../storage/store/index.ts";
import { type CommandSpec, defineInternalCommand, NO_KEYS } from "../../commands/index.ts";
import { readRange, writeRange } from "../moves/format.ts";
import { Opcode } from "../opcodes.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readDatabase,
  readFlag,
  readList,
  readOptional,
  writeBatchId,
  writeFlag,
  writeList,
  writeOptional,
} from "../two-phase/wire.ts";

const read = (name: string, opcode: number): CommandSpec =>
  defineInternalCommand({
    name,
    opcode,
    level: 10,
    arity: 2,
    flags: ["readonly"],
    keys: NO_KEYS,
  });

/** A shard answers a `ViewRequest` with a `ViewReply`. The coordinator answers `open` with those of all shards. */
export const KEY_VIEW: CommandSpec = read("keys.view", Opcode.keyView);
/** The coordinator sends `open` with this opcode, because it must not wait for the batch that holds locks. */
export const LOCKED_KEY_VIEW: CommandSpec = read("keys.view.locked", Opcode.lockedKeyView);

/** The keys that a view shows. */
export interface KeySelection {
  readonly database: number;
  readonly slots: SlotRange;
  readonly pattern: Uint8Array;
}

export interface OpenView extends KeySelection {
  readonly action: "open";
  /** The view opens only if the shard still has this `ViewReply.position`. */
  readonly position?: number | undefined;
  /** The view opens only if this batch holds locks. The reply then has no keys. */
  readonly batch?: BatchId | undefined;
}

export type ViewRequest =
  | { readonly action: "count"; readonly database: number }
  | OpenView
  | { readonly action: "read"; readonly id: number; readonly after: KeyCursor }
  | { readonly action: "close"; readonly id: number };

const ACTIONS = ["count", "open", "read", "close"] as const;

/** `lost` means that the view is unknown, or that the condition of `open` does not hold. `busy` means too many views. */
const STATUSES = ["ok", "lost", "busy"] as const;

export interface ViewReply {
  readonly status: (typeof STATUSES)[number];
  /** For `count`: a number that is the same on all replicas, and rises whenever the shard applies anything. */
  readonly position: number;
  /** For `count`: whether a cross-shard batch holds locks. */
  readonly isLocked: boolean;
  readonly keyCount: number;
  /** For `count` and `open`: the slots that the shard owns. */
  readonly owned: readonly SlotRange[];
  readonly id: number;
  readonly keys: readonly Uint8Array[];
  /** Where to continue. It is undefined at the end, where the view has closed itself. */
  readonly next: KeyCursor | undefined;
}

export const EMPTY_VIEW_REPLY: ViewReply = {
  status: "ok",
  position: 0,
  isLocked: false,
  keyCount: 0,
  owned: [],
  id: 0,
  keys: [],
  next: undefined,
};

function readOneOf<Item>(input: ByteReader, items: readonly Item[]): Item {
  const item = items[input.u8()];
  if (item === undefined) throw new ShortInput("A message about a view of keys has an unknown type.");
  return item;
}

function readBlockOf(input: ByteReader, bytesMax: number): Uint8Array {
  const bytes = input.block();
  if (bytes.length > bytesMax) throw new ShortInput(`A field is longer than ${bytesMax} bytes.`);
  return bytes;
}

function writeCursor(out: ByteWriter, { slot, key }: KeyCursor): void {
  out.u16(slot);
  writeOptional(out, key, (_, text) => out.block(latin1Bytes(text)));
}

function readCursor(input: ByteReader): KeyCursor {
  const slot = input.u16() as Slot;
  if (slot >= SLOT_COUNT) throw new ShortInput(`${slot} is not a slot.`);
  return { slot, key: readOptional(input, () => latin1(readBlockOf(input, KEY_BYTES_MAX))) };
}

export const VIEW_REQUEST_CODEC: Codec<ViewRequest> = codec<ViewRequest>(
  (out, request) => {
    out.u8(ACTIONS.indexOf(request.action));
    if ("id" in request) out.u64(request.id);
    else out.u8(request.database);
    if (request.action === "read") writeCursor(out, request.after);
    if (request.action !== "open") return;
    writeRange(out, request.slots);
    out.block(request.pattern);
    writeOptional(out, request.position, (_, position) => out.u64(position));
    writeOptional(out, request.batch, writeBatchId);
  },
  (input) => {
    const action = readOneOf(input, ACTIONS);
    if (action === "count") return { action, database: readDatabase(input) };
    if (action === "close") return { action, id: input.u64() };
    if (action === "read") return { action, id: input.u64(), after: readCursor(input) };
    return {
      action,
      database: readDatabase(input),
      slots: readRange(input),
      pattern: readBlockOf(input, REQUEST_LIMITS.patternBytesMax),
      position: readOptional(input, () => input.u64()),
      batch: readOptional(input, readBatchId),
    };
  },
);

function writeReply(out: ByteWriter, reply: ViewReply): void {
  out.u8(STATUSES.indexOf(reply.status));
  out.u64(reply.position);
  writeFlag(out, reply.isLocked);
  out.u64(reply.keyCount);
  writeList(out, reply.owned, writeRange);
  out.u64(reply.id);
  writeList(out, reply.keys, (_, key) => out.block(key));
  writeOptional(out, reply.next, writeCursor);
}

const readReply = (input: ByteReader): ViewReply => ({
  status: readOneOf(input, STATUSES),
  position: input.u64(),
  isLocked: readFlag(input),
  keyCount: input.u64(),
  owned: readList(input, readRange),
  id: input.u64(),
  keys: readList(input, () => input.block()),
  next: readOptional(input, readCursor),
});

export const VIEW_REPLY_CODEC: Codec<ViewReply> = codec(writeReply, readReply);

export type ViewReplies = ReadonlyMap<GroupId, ViewReply>;

/** The coordinator's reply. */
export const VIEW_REPLIES_CODEC: Codec<ViewReplies> = codec<ViewReplies>(
  (out, replies) =>
    writeList(out, [...replies], (_, [group, reply]) => {
      out.u32(group);
      writeReply(out, reply);
    }),
  (input) => new Map(readList(input, () => [groupId(input.u32()), readReply(input)])),
);
