import {
  ByteReader,
  ByteWriter,
  CHANNEL_BYTES_MAX,
  DATABASES,
  type GroupId,
  groupId,
  type Index,
  isHexId,
  type Level,
  type NodeId,
  nodeId,
  type ReplicaId,
  replicaId,
  type Slot,
  smallBytes,
  smallCopy,
  type Term,
  index as toIndex,
  term as toTerm,
  UNSHARED_MESSAGE_BYTES_MIN,
  utf8,
  utf8Bytes,
  VALUE_BYTES_MAX,
} from "../../base/index.ts";
import { type Reply, replyBytes, ScriptCalls, withScriptCalls } from "../../execution/commands/index.ts";
import {
  type CommandOrigin,
  decodeCommandArgs,
  decodeDatabase,
  decodeReply,
  decodeSequence,
  encodeCommandArgs,
  encodeDatabase,
  encodeReply,
  encodeSequence,
  NO_CHAIN,
  NO_SESSION,
  slotField,
} from "../../execution/state-machine/index.ts";
import { type ClusterMap, decodeMap, type GroupReport, type GroupStep, type NodeLevels } from "../cluster/index.ts";
import { type BusyNotice, decodeBusyNotice } from "./busy-notice.ts";
import { decodeMessagePart, type MessagePart } from "./message-part.ts";
import { decodeReplyPiece, decodeReplyPull, type ReplyPiece, type ReplyPull } from "./reply-transfer.ts";
import { MessageTag } from "./tags.ts";

/** The maximum size of a Pub/Sub message, which is sent to other nodes in one frame. */
const PUBLISHED_BYTES_MAX = VALUE_BYTES_MAX;

/**
 * Exchanged between the controller, on the meta group's leader, and group leaders: reports one way, and steps the
 * other.
 */
export interface MembersMessage {
  readonly reports?: readonly GroupReport[];
  readonly step?: GroupStep;
  /** The sender's replicas whose rows are corrupt. */
  readonly damaged?: readonly ReplicaId[];
}

/** A command that is forwarded to the leader's node. */
export interface Forward {
  /** Identifies this attempt. The reply carries the same id. */
  readonly id: number;
  readonly group: GroupId;
  readonly opcode: number;
  readonly slot: Slot;
  readonly origin: CommandOrigin | undefined;
  /** For a read: the sender's number for the client. */
  readonly client?: number | undefined;
  readonly args: readonly Uint8Array[];
  /** Requests that the reply include the commands that scripts call, for MONITOR. */
  readonly traced?: boolean | undefined;
  /** See `Request.chain`. */
  readonly chain?: number | undefined;
}

/**
 * The reply to a forwarded command. If `reply` is undefined, the command was not executed and the attempt had no
 * effect.
 */
export interface ForwardReply {
  readonly id: number;
  readonly reply: Reply | undefined;
  /** True if the read may have been executed after commands that were sent later. */
  readonly late?: boolean;
  /** Set instead of `reply`: the approximate size of a read's reply that the leader cannot buffer for the link now. */
  readonly tooLargeBytes?: number;
  /**
   * The memory that a large reply takes. Between nodes it is set instead of `reply`, and offers the reply for fetching
   * (see `ReplyReceiver`).
   */
  readonly largeBytes?: number;
  /** Set for a traced command. After decoding, the calls are attached to the reply instead. */
  readonly scriptCalls?: ScriptCalls;
}

const NO_CLIENT = 0;
/** Client numbers wrap around on the wire. Two clients whose numbers collide merely share their time slices. */
const CLIENTS_MAX = 2 ** 32;

/** The tag, id and kind, plus the bytes that an encoded reply may need beyond `replyBytes`. */
const REPLY_OVERHEAD_BYTES = 32;

/** The kinds of replies to forwarded commands. The values are part of the wire format: never reuse one. */
const ForwardReplyKind = { givenBack: 0, reply: 1, lateReply: 2, tooLarge: 3, offer: 4, lateOffer: 5 } as const;

/** A shard's key counts in one database. */
export interface DatabaseHint {
  readonly database: number;
  readonly keys: number;
  /** The number of keys with a TTL. */
  readonly expiring: number;
}

/** What a leader reports to all nodes about its group. */
export interface GroupHint {
  readonly group: GroupId;
  readonly term: Term;
  readonly leader: ReplicaId;
  readonly heldByAll: Index;
  readonly keys: number;
  /** The leader's last log index. Undefined if the sender's version does not report it. */
  readonly last: Index | undefined;
  /** The databases that have keys. Undefined if the sender's version does not report them. */
  readonly databases?: readonly DatabaseHint[];
  /** The group's format level. Undefined if the sender's version does not report it. */
  readonly level?: Level;
}

export interface Hints {
  readonly mapVersion: number;
  /** True if the sender should not be given leadership, for example because it is shutting down. */
  readonly draining: boolean;
  readonly groups: readonly GroupHint[];
  /** The sender's clock at the time of sending. Undefined if the sender's version does not report it. */
  readonly wallMs: number | undefined;
  /** Groups whose replica on the sender only votes and never leads, because its rows are corrupt. */
  readonly abstains?: readonly GroupId[];
  /** Undefined if the sender predates format levels. */
  readonly levels?: NodeLevels | undefined;
  /** See `Upgrade.hashSeeds`. Undefined if the sender predates format level 3. */
  readonly hashSeeds?: readonly [number, number];
}

/** A Pub/Sub message. Channels and shard channels have separate namespaces. */
export interface Published {
  readonly sharded: boolean;
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
}

/** A decoded message. */
export type PeerMessage =
  | { readonly tag: typeof MessageTag.raft; readonly group: GroupId; readonly message: Uint8Array }
  | {
      readonly tag: typeof MessageTag.transfer;
      readonly group: GroupId;
      readonly from: ReplicaId;
      readonly to: ReplicaId;
      readonly part: Uint8Array;
    }
  | { readonly tag: typeof MessageTag.forward; readonly forward: Forward }
  | { readonly tag: typeof MessageTag.forwardReply; readonly reply: ForwardReply }
  | { readonly tag: typeof MessageTag.replyPull; readonly pull: ReplyPull }
  | { readonly tag: typeof MessageTag.replyPiece; readonly piece: ReplyPiece }
  | { readonly tag: typeof MessageTag.hints; readonly hints: Hints }
  | { readonly tag: typeof MessageTag.mapRequest }
  | { readonly tag: typeof MessageTag.map; readonly map: ClusterMap }
  | { readonly tag: typeof MessageTag.published; readonly published: Published }
  | { readonly tag: typeof MessageTag.busy; readonly notice: BusyNotice }
  | { readonly tag: typeof MessageTag.members; readonly members: MembersMessage }
  | { readonly tag: typeof MessageTag.part; readonly part: MessagePart };

/**
 * Decodes a message without side effects, so any error that it throws means that the message is malformed. Raft
 * messages, snapshot transfer parts and Pub/Sub messages are returned as views of the input.
 */
export function decodeMessage(bytes: Uint8Array): PeerMessage {
  const input = new ByteReader(bytes);
  const tag = input.u8();
  switch (tag) {
    case MessageTag.raft:
      return { tag, group: groupId(input.u32()), message: input.take(input.remaining) };
    case MessageTag.transfer: {
      const group = groupId(input.u32());
      return { tag, group, from: replicaId(input.u64()), to: replicaId(input.u64()), part: input.block() };
    }
    case MessageTag.forward:
      return { tag, forward: decodeForward(input) };
    case MessageTag.forwardReply:
      return { tag, reply: decodeForwardReply(input) };
    case MessageTag.replyPull:
      return { tag, pull: decodeReplyPull(input) };
    case MessageTag.replyPiece:
      return { tag, piece: decodeReplyPiece(input) };
    case MessageTag.hints:
      return { tag, hints: decodeHints(input) };
    case MessageTag.mapRequest:
      return { tag };
    case MessageTag.map:
      return { tag, map: decodeMap(input.take(input.remaining), "a peer's message") };
    case MessageTag.published:
      return { tag, published: decodePublished(input) };
    case MessageTag.members:
      return { tag, members: decodeMembers(input.take(input.remaining)) };
    case MessageTag.busy:
      return { tag, notice: decodeBusyNotice(input) };
    case MessageTag.part:
      return { tag, part: decodeMessagePart(input) };
    default:
      throw new RangeError(`message of kind ${tag}`);
  }
}

export function encodeRaft(group: GroupId, message: Uint8Array): Uint8Array {
  const bytes = smallBytes(5 + message.length);
  bytes[0] = MessageTag.raft;
  for (let i = 0; i < 4; i += 1) bytes[1 + i] = group >>> (8 * i);
  bytes.set(message, 5);
  return bytes;
}

export function encodeTransferMessage(group: GroupId, from: ReplicaId, to: ReplicaId, part: Uint8Array): Uint8Array {
  const out = new ByteWriter(part.length + 32);
  out.u8(MessageTag.transfer);
  out.u32(group);
  out.u64(from);
  out.u64(to);
  out.block(part);
  return out.view();
}

/**
 * Commands and replies up to this size share one writer, because allocating a writer would cost more than the command.
 */
const SHORT_BYTES_MAX = 8 * 1024;
const short = new ByteWriter(SHORT_BYTES_MAX);

/** Returns a writer for a message of about this size. Pass the writer to `written` to get the message. */
function writerFor(bytes: number): ByteWriter {
  if (bytes > SHORT_BYTES_MAX) return new ByteWriter(bytes);
  short.reset();
  return short;
}

const written = (out: ByteWriter): Uint8Array => (out === short ? smallCopy(out.view()) : out.view());

/** The bits of the optional flags byte at the end of a forwarded command. */
const FORWARD_TRACED = 1;
const FORWARD_CHAINED = 2;

/** The size of all fields except the arguments. */
const FORWARD_OVERHEAD_BYTES = 56;

export function encodeForward(forward: Forward): Uint8Array {
  const out = writerFor(forward.args.reduce((bytes, { length }) => bytes + 4 + length, FORWARD_OVERHEAD_BYTES));
  out.u8(MessageTag.forward);
  out.u64(forward.id);
  out.u32(forward.group);
  out.u16(forward.opcode);
  out.u16(slotField(forward.slot));
  const origin = forward.origin;
  out.u64(origin === undefined ? NO_SESSION : origin.session);
  if (origin === undefined) out.u32(forward.client === undefined ? NO_CLIENT : forward.client % CLIENTS_MAX);
  else encodeSequence(out, origin);
  encodeCommandArgs(out, forward.args);
  encodeDatabase(out, forward.slot);
  // Older versions do not read this far.
  const { chain = NO_CHAIN } = forward;
  const flags = (forward.traced === true ? FORWARD_TRACED : 0) | (chain === NO_CHAIN ? 0 : FORWARD_CHAINED);
  if (flags !== 0) out.u8(flags);
  if (chain !== NO_CHAIN) out.u32(chain);
  return written(out);
}

const copyOf = (bytes: Uint8Array): Uint8Array =>
  bytes.length > UNSHARED_MESSAGE_BYTES_MIN ? bytes : smallCopy(bytes);
const copiesOf = (input: ByteReader): Uint8Array[] =>
  input.bytes.length > UNSHARED_MESSAGE_BYTES_MIN ? decodeCommandArgs(input) : decodeCommandArgs(input).map(smallCopy);

/** The decoded arguments stay valid after the frame's buffer is reused. */
export function decodeForward(input: ByteReader): Forward {
  const id = input.u64();
  const group = groupId(input.u32());
  const opcode = input.u16();
  const field = input.u16();
  const session = input.u64();
  const origin = session === NO_SESSION ? undefined : { session, sequence: 0, ackedBelow: 0, isFromClient: false };
  if (origin !== undefined) decodeSequence(input, origin);
  const given = origin === undefined ? input.u32() : NO_CLIENT;
  const client = given === NO_CLIENT ? undefined : given;
  const args = copiesOf(input);
  const slot = decodeDatabase(input, field);
  const flags = input.remaining > 0 ? input.u8() : 0;
  const traced = (flags & FORWARD_TRACED) === 0 ? undefined : true;
  const chain = (flags & FORWARD_CHAINED) === 0 ? undefined : input.u32();
  return { id, group, opcode, slot, origin, client, args, traced, chain };
}

export function encodeForwardReply(message: ForwardReply): Uint8Array {
  const { reply, tooLargeBytes, largeBytes, scriptCalls } = message;
  const out = writerFor(REPLY_OVERHEAD_BYTES + (reply === undefined ? 0 : replyBytes(reply)));
  out.u8(MessageTag.forwardReply);
  out.u64(message.id);
  if (tooLargeBytes !== undefined) {
    out.u8(ForwardReplyKind.tooLarge);
    out.u32(tooLargeBytes);
  } else if (largeBytes !== undefined) {
    out.u8(message.late === true ? ForwardReplyKind.lateOffer : ForwardReplyKind.offer);
    out.u64(largeBytes);
  } else if (reply === undefined) out.u8(ForwardReplyKind.givenBack);
  else {
    out.u8(message.late === true ? ForwardReplyKind.lateReply : ForwardReplyKind.reply);
    encodeReply(out, reply);
  }
  if (scriptCalls !== undefined) encodeScriptCalls(out, scriptCalls);
  return written(out);
}

/**
 * The decoded reply stays valid after the frame's buffer is reused, because it may have to wait for earlier replies on
 * its connection.
 */
export function decodeForwardReply(input: ByteReader): ForwardReply {
  const id = input.u64();
  const kind = input.u8();
  if (kind === ForwardReplyKind.givenBack) return { id, reply: undefined };
  if (kind === ForwardReplyKind.tooLarge) return { id, reply: undefined, tooLargeBytes: input.u32() };
  if (kind === ForwardReplyKind.offer || kind === ForwardReplyKind.lateOffer) {
    const offer = { id, reply: undefined, late: kind === ForwardReplyKind.lateOffer, largeBytes: input.u64() };
    return input.remaining === 0 ? offer : { ...offer, scriptCalls: decodeScriptCalls(input) };
  }
  if (kind > ForwardReplyKind.lateOffer) throw new RangeError(`answer of kind ${kind}`);
  const rest = new ByteReader(copyOf(input.take(input.remaining)));
  const reply = withScriptCalls(decodeReply(rest), rest.remaining === 0 ? undefined : decodeScriptCalls(rest));
  return { id, reply, late: kind === ForwardReplyKind.lateReply };
}

function encodeScriptCalls(out: ByteWriter, { lines, omitted }: ScriptCalls): void {
  out.u32(omitted);
  out.u32(lines.length);
  for (const line of lines) out.block(utf8Bytes(line));
}

function decodeScriptCalls(input: ByteReader): ScriptCalls {
  const calls = new ScriptCalls();
  calls.omitted = input.u32();
  for (let left = input.u32(); left > 0; left -= 1) calls.add(utf8(input.block()));
  return calls;
}

export function encodeHints(hints: Hints): Uint8Array {
  const out = new ByteWriter(24 + hints.groups.length * 44);
  out.u8(MessageTag.hints);
  out.u64(hints.mapVersion);
  out.u8(hints.draining ? 1 : 0);
  out.u32(hints.groups.length);
  for (const hint of hints.groups) {
    out.u32(hint.group);
    out.u64(hint.term);
    out.u64(hint.leader);
    out.u64(hint.heldByAll);
    out.u64(hint.keys);
  }
  if (hints.wallMs === undefined) return out.view();
  out.u64(Math.max(0, Math.floor(hints.wallMs)));
  // These fields follow those that older versions read, so older versions ignore them.
  for (const { last } of hints.groups) if (last !== undefined) out.u64(last);
  const { abstains = [], levels } = hints;
  if (abstains.length === 0 && levels === undefined) return out.view();
  out.u32(abstains.length);
  for (const group of abstains) out.u32(group);
  if (levels === undefined) return out.view();
  encodeLevels(out, levels);
  for (const { databases } of hints.groups) if (databases !== undefined) encodeDatabaseHints(out, databases);
  for (const { level } of hints.groups) if (level !== undefined) out.u16(level);
  if (hints.hashSeeds === undefined) return out.view();
  out.u16(levels.created ?? 0);
  for (const seed of hints.hashSeeds) out.u32(seed);
  return out.view();
}

function encodeDatabaseHints(out: ByteWriter, databases: readonly DatabaseHint[]): void {
  out.u8(databases.length);
  for (const { database, keys, expiring } of databases) {
    out.u8(database);
    out.u64(keys);
    out.u64(expiring);
  }
}

function decodeDatabaseHints(input: ByteReader): DatabaseHint[] {
  return Array.from({ length: input.u8() }, () => {
    const database = input.u8();
    if (database >= DATABASES) throw new RangeError(`database ${database}`);
    return { database, keys: input.u64(), expiring: input.u64() };
  });
}

function encodeLevels(out: ByteWriter, { newest, marked, least, inForce, without }: NodeLevels): void {
  for (const level of [newest, marked, least, inForce, without.length]) out.u16(level);
  for (const node of without) out.block(utf8Bytes(node));
}

function decodeLevels(input: ByteReader): NodeLevels {
  const levels = { newest: input.u16(), marked: input.u16(), least: input.u16(), inForce: input.u16() };
  const without: NodeId[] = [];
  for (let left = input.u16(); left > 0; left -= 1) {
    const id = utf8(input.block());
    if (!isHexId(id)) throw new RangeError("an invalid node id");
    without.push(nodeId(id));
  }
  return { ...levels, without };
}

export function decodeHints(input: ByteReader): Hints {
  const mapVersion = input.u64();
  const draining = input.u8() === 1;
  const groups: { -readonly [Field in keyof GroupHint]: GroupHint[Field] }[] = [];
  for (let left = input.u32(); left > 0; left -= 1) {
    groups.push({
      group: groupId(input.u32()),
      term: toTerm(input.u64()),
      leader: replicaId(input.u64()),
      heldByAll: toIndex(input.u64()),
      keys: input.u64(),
      last: undefined,
    });
  }
  const wallMs = input.remaining === 0 ? undefined : input.u64();
  if (input.remaining > 0) for (const hint of groups) hint.last = toIndex(input.u64());
  if (input.remaining === 0) return { mapVersion, draining, groups, wallMs };
  const abstains: GroupId[] = [];
  for (let left = input.u32(); left > 0; left -= 1) abstains.push(groupId(input.u32()));
  const levels = input.remaining === 0 ? undefined : decodeLevels(input);
  if (input.remaining > 0) for (const hint of groups) hint.databases = decodeDatabaseHints(input);
  if (input.remaining > 0) for (const hint of groups) hint.level = input.u16();
  const hints = { mapVersion, draining, groups, wallMs, abstains, ...(levels && { levels }) };
  if (levels === undefined || input.remaining === 0) return hints;
  const created = input.u16();
  return { ...hints, levels: created === 0 ? levels : { ...levels, created }, hashSeeds: [input.u32(), input.u32()] };
}

export function encodeMapRequest(): Uint8Array {
  return new Uint8Array([MessageTag.mapRequest]);
}

export function encodeMapMessage(map: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + map.length);
  bytes[0] = MessageTag.map;
  bytes.set(map, 1);
  return bytes;
}

/** Encoded as JSON, like the map: these messages are rare, and people read them when debugging. */
export function encodeMembers(message: MembersMessage): Uint8Array {
  const json = utf8Bytes(JSON.stringify(message));
  const bytes = new Uint8Array(1 + json.length);
  bytes[0] = MessageTag.members;
  bytes.set(json, 1);
  return bytes;
}

function decodeMembers(bytes: Uint8Array): MembersMessage {
  const { reports, step, damaged } = JSON.parse(utf8(bytes)) as MembersMessage;
  const whole =
    Array.isArray(damaged ?? []) &&
    (reports ?? []).every(({ voters, learners, active, caughtUp }) =>
      [voters, learners, active, caughtUp].every(Array.isArray),
    ) &&
    (step === undefined || (step.mark !== undefined && (step.kind === "transfer" || step.change !== undefined)));
  if (!whole) throw new RangeError("an invalid membership message");
  return { ...(reports && { reports }), ...(step && { step }), ...(damaged && { damaged }) };
}

export function encodePublished({ sharded, channel, message }: Published): Uint8Array {
  const out = new ByteWriter(6 + channel.length + message.length);
  out.u8(MessageTag.published);
  out.u8(sharded ? 1 : 0);
  out.block(channel);
  out.bytes(message);
  return out.view();
}

/** Returns views of the input. */
function decodePublished(input: ByteReader): Published {
  const space = input.u8();
  if (space > 1) throw new RangeError(`a Pub/Sub message for an unknown channel kind ${space}`);
  const channel = input.block();
  const message = input.take(input.remaining);
  if (channel.length > CHANNEL_BYTES_MAX || message.length > PUBLISHED_BYTES_MAX) {
    throw new RangeError(`a Pub/Sub message of ${message.length} bytes for a channel name of ${channel.length} bytes`);
  }
  return { sharded: space === 1, channel, message };
}
