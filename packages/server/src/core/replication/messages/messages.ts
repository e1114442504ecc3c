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
  PUBLISHED_BYTES_MAX,
  type ReplicaId,
  replicaId,
  smallBytes,
  type Term,
  index as toIndex,
  term as toTerm,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import { INDEX_STATES, type IndexState } from "../../execution/state-machine/index.ts";
import { type ClusterMap, decodeMap, type GroupReport, type GroupStep, type NodeLevels } from "../cluster/index.ts";
import { type BusyNotice, decodeBusyNotice } from "./busy-notice.ts";
import { type ComparisonMessage, decodeComparison } from "./comparison.ts";
import { decodeDataSizes, type ShardSize } from "./data-sizes.ts";
import { type DiskReport, decodeDiskReport } from "./disk-report.ts";
import { decodeForward, decodeForwardReply, type Forward, type ForwardReply } from "./forward.ts";
import { decodeHistory, type HistoryReport } from "./history.ts";
import { decodeKeyChangeMessage, isKeyChangeTag, type KeyChangeMessage } from "./key-changes.ts";
import { decodeKeyEventMessage, isKeyEventTag, type KeyEventMessage } from "./key-events.ts";
import { decodeLinkReport, type LinkReport } from "./link-report.ts";
import { decodeMessagePart, type MessagePart } from "./message-part.ts";
import { decodeNumbered, isNumberedTag, type NumberedMessage } from "./numbered.ts";
import { decodeQuery, type QueryMessage } from "./query.ts";
import { decodeReplyPiece, decodeReplyPull, type ReplyPiece, type ReplyPull } from "./reply-transfer.ts";
import { decodeReturnNotice, type ReturnNotice } from "./return-notice.ts";
import { decodeStopReports, type StopReport } from "./stop-reports.ts";
import { MessageTag } from "./tags.ts";
import { decodeWriteBudgets, type ShardBudget } from "./write-budgets.ts";
import { decodeWriteLimit } from "./write-limit.ts";

/**
 * A message about membership changes. Leaders send `reports` to the controller, which runs on the meta group's leader.
 * The controller answers with the next `step`.
 */
export interface MembersMessage {
  readonly reports?: readonly GroupReport[];
  readonly step?: GroupStep;
  /** The sender's replicas whose rows are corrupt. */
  readonly damaged?: readonly ReplicaId[];
}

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
  /** The highest index that all members of the group have, apart from those that wait for a snapshot. */
  readonly minMatchIndex: Index;
  readonly keys: number;
  /** The leader's last log index. */
  readonly last: Index;
  /** The databases that have keys. */
  readonly databases: readonly DatabaseHint[];
  /** The group's format level. */
  readonly level: Level;
}

export interface Hints {
  readonly mapVersion: number;
  /** True if the sender should not be given leadership, for example because it is shutting down. */
  readonly isIneligible: boolean;
  readonly groups: readonly GroupHint[];
  /** The sender's clock at the time of sending. */
  readonly wallMs: number;
  /** Groups whose replica on the sender only votes and never leads, because its rows are corrupt. */
  readonly voteOnlyGroups: readonly GroupId[];
  readonly levels: NodeLevels;
  /** See `Upgrade.hashSeeds`. */
  readonly hashSeeds: readonly [number, number];
  /** True if the sender has no capacity to lead more shards (see `ExecutionLoad`). */
  readonly isOverloaded?: boolean;
  /** The recipient's clock minus the sender's, as measured by the sender. */
  readonly clockOffsetMs?: number;
  /** The state of each of the sender's replicas that has indexes. */
  readonly indexStates?: ReadonlyMap<GroupId, IndexState>;
  /** The estimated lag in applying of each of the sender's replicas that lags. */
  readonly applyLagsMs?: ReadonlyMap<GroupId, number>;
  /** The listers of those of the sender's shards that it does not list itself. */
  readonly listers?: ReadonlyMap<GroupId, NodeId>;
}

/** A Pub/Sub message. Channels and shard channels have separate namespaces. */
export interface Published {
  readonly sharded: boolean;
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
}

/** A decoded message. */
export type PeerMessage =
  | KeyChangeMessage
  | KeyEventMessage
  | NumberedMessage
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
  | { readonly tag: typeof MessageTag.query | typeof MessageTag.queryReply; readonly query: QueryMessage }
  | { readonly tag: typeof MessageTag.clientQuery | typeof MessageTag.clientReply; readonly query: QueryMessage }
  | { readonly tag: typeof MessageTag.comparison; readonly comparison: ComparisonMessage }
  | { readonly tag: typeof MessageTag.dataSizes; readonly sizes: readonly ShardSize[] }
  | { readonly tag: typeof MessageTag.history; readonly history: HistoryReport; readonly message: Uint8Array }
  | { readonly tag: typeof MessageTag.historyRequest; readonly group: GroupId }
  | { readonly tag: typeof MessageTag.diskReport; readonly report: DiskReport }
  | { readonly tag: typeof MessageTag.linkReport; readonly report: LinkReport }
  | { readonly tag: typeof MessageTag.returnNotice; readonly notice: ReturnNotice }
  | { readonly tag: typeof MessageTag.writeBudgets; readonly budgets: readonly ShardBudget[] }
  | { readonly tag: typeof MessageTag.writeLimit; readonly bytesPerSecond: number }
  | { readonly tag: typeof MessageTag.mapRequest }
  | { readonly tag: typeof MessageTag.linkFull }
  | { readonly tag: typeof MessageTag.replyDropped; readonly id: number }
  | { readonly tag: typeof MessageTag.coordinatorSaturated }
  | { readonly tag: typeof MessageTag.stopReports; readonly reports: readonly StopReport[] }
  | { readonly tag: typeof MessageTag.map; readonly map: ClusterMap }
  | { readonly tag: typeof MessageTag.published; readonly published: Published }
  | { readonly tag: typeof MessageTag.countedPublished; readonly id: number; readonly published: Published }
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
    case MessageTag.transfer:
      return decodeTransfer(input);
    case MessageTag.stopReports:
      return { tag, reports: decodeStopReports(input.take(input.remaining)) };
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
    case MessageTag.query:
    case MessageTag.queryReply:
    case MessageTag.clientQuery:
    case MessageTag.clientReply:
      return { tag, query: decodeQuery(input) };
    case MessageTag.comparison:
      return { tag, comparison: decodeComparison(input) };
    case MessageTag.dataSizes:
      return { tag, sizes: decodeDataSizes(input.take(input.remaining)) };
    case MessageTag.history:
      return decodeWithHistory(input);
    case MessageTag.historyRequest:
      return { tag, group: groupId(input.u32()) };
    case MessageTag.diskReport:
      return { tag, report: decodeDiskReport(input) };
    case MessageTag.linkReport:
      return { tag, report: decodeLinkReport(input) };
    case MessageTag.returnNotice:
      return { tag, notice: decodeReturnNotice(input) };
    case MessageTag.writeBudgets:
      return { tag, budgets: decodeWriteBudgets(input) };
    case MessageTag.writeLimit:
      return { tag, bytesPerSecond: decodeWriteLimit(input) };
    case MessageTag.replyDropped:
      return { tag, id: input.u64() };
    case MessageTag.linkFull:
    case MessageTag.mapRequest:
    case MessageTag.coordinatorSaturated:
      return { tag };
    case MessageTag.map:
      return { tag, map: decodeMap(input.take(input.remaining), "a peer's message") };
    case MessageTag.published:
      return { tag, published: decodePublished(input) };
    case MessageTag.countedPublished:
      return { tag, id: input.u64(), published: decodePublished(input) };
    case MessageTag.members:
      return { tag, members: decodeMembers(input.take(input.remaining)) };
    case MessageTag.busy:
      return { tag, notice: decodeBusyNotice(input) };
    case MessageTag.part:
      return { tag, part: decodeMessagePart(input) };
    default:
      if (isKeyChangeTag(tag)) return decodeKeyChangeMessage(tag, input);
      if (isKeyEventTag(tag)) return decodeKeyEventMessage(tag, input);
      if (isNumberedTag(tag)) return decodeNumbered(tag, input);
      throw new RangeError(`message of kind ${tag}`);
  }
}

function decodeWithHistory(input: ByteReader): PeerMessage {
  const [history, message] = [decodeHistory(input), input.take(input.remaining)];
  if (message[0] === MessageTag.history) throw new RangeError("a history within a history");
  return { tag: MessageTag.history, history, message };
}

function decodeTransfer(input: ByteReader): PeerMessage {
  const group = groupId(input.u32());
  const [from, to] = [replicaId(input.u64()), replicaId(input.u64())];
  return { tag: MessageTag.transfer, group, from, to, part: input.block() };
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

export function encodeHints(hints: Hints): Uint8Array {
  const out = new ByteWriter(24 + hints.groups.length * 44);
  out.u8(MessageTag.hints);
  out.u64(hints.mapVersion);
  out.u8(hints.isIneligible ? 1 : 0);
  out.u32(hints.groups.length);
  for (const hint of hints.groups) {
    out.u32(hint.group);
    out.u64(hint.term);
    out.u64(hint.leader);
    out.u64(hint.minMatchIndex);
    out.u64(hint.keys);
  }
  out.u64(Math.max(0, Math.floor(hints.wallMs)));
  for (const { last } of hints.groups) out.u64(last);
  const { levels, listers, applyLagsMs = listers && new Map<GroupId, number>() } = hints;
  // The format lists a laggard among the vote-only replicas too.
  const voteOnlyGroups = [...hints.voteOnlyGroups, ...(applyLagsMs?.keys() ?? [])];
  out.u32(voteOnlyGroups.length);
  for (const group of voteOnlyGroups) out.u32(group);
  encodeLevels(out, levels);
  for (const { databases } of hints.groups) encodeDatabaseHints(out, databases);
  for (const { level } of hints.groups) out.u16(level);
  out.u16(levels.createdLevel ?? 0);
  for (const seed of hints.hashSeeds) out.u32(seed);
  const { isOverloaded = false, indexStates = applyLagsMs && new Map() } = hints;
  // An omitted offset means the same as 0.
  const clockOffsetMs = hints.clockOffsetMs ?? (indexStates === undefined ? undefined : 0);
  if (isOverloaded || clockOffsetMs !== undefined) out.u8(isOverloaded ? 1 : 0);
  if (clockOffsetMs === undefined) return out.view();
  out.u8(clockOffsetMs < 0 ? 1 : 0);
  out.u64(Math.round(Math.abs(clockOffsetMs)));
  if (indexStates !== undefined) encodeIndexStates(out, indexStates);
  if (applyLagsMs !== undefined) encodeApplyLags(out, applyLagsMs);
  if (listers !== undefined) encodeListers(out, listers);
  return out.view();
}

function encodeListers(out: ByteWriter, listers: ReadonlyMap<GroupId, NodeId>): void {
  out.u32(listers.size);
  for (const [group, node] of listers) {
    out.u32(group);
    out.block(utf8Bytes(node));
  }
}

function decodeListers(input: ByteReader): Map<GroupId, NodeId> {
  const listers = new Map<GroupId, NodeId>();
  for (let left = input.u32(); left > 0; left -= 1) {
    const [group, id] = [groupId(input.u32()), utf8(input.block())];
    if (!isHexId(id)) throw new RangeError("an invalid node id");
    listers.set(group, nodeId(id));
  }
  return listers;
}

function encodeApplyLags(out: ByteWriter, lagsMs: ReadonlyMap<GroupId, number>): void {
  out.u32(lagsMs.size);
  for (const [group, ms] of lagsMs) {
    out.u32(group);
    out.u64(ms);
  }
}

function decodeApplyLags(input: ByteReader, listed: readonly GroupId[]): Pick<Hints, "applyLagsMs" | "voteOnlyGroups"> {
  const applyLagsMs = new Map<GroupId, number>();
  for (let left = input.u32(); left > 0; left -= 1) applyLagsMs.set(groupId(input.u32()), input.u64());
  return { applyLagsMs, voteOnlyGroups: listed.filter((group) => !applyLagsMs.has(group)) };
}

function encodeIndexStates(out: ByteWriter, states: ReadonlyMap<GroupId, IndexState>): void {
  out.u32(states.size);
  for (const [group, state] of states) {
    out.u32(group);
    out.u8(INDEX_STATES.indexOf(state));
  }
}

/** A state of a later release counts as a failure. */
function decodeIndexStates(input: ByteReader): Map<GroupId, IndexState> {
  const states = new Map<GroupId, IndexState>();
  for (let left = input.u32(); left > 0; left -= 1)
    states.set(groupId(input.u32()), INDEX_STATES[input.u8()] ?? "failed");
  return states;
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

function encodeLevels(out: ByteWriter, { newest, directoryLevel, minPeerLevel, inForce, deadNodes }: NodeLevels): void {
  for (const level of [newest, directoryLevel, minPeerLevel, inForce, deadNodes.length]) out.u16(level);
  for (const node of deadNodes) out.block(utf8Bytes(node));
}

function decodeLevels(input: ByteReader): NodeLevels {
  const levels = { newest: input.u16(), directoryLevel: input.u16(), minPeerLevel: input.u16(), inForce: input.u16() };
  const deadNodes: NodeId[] = [];
  for (let left = input.u16(); left > 0; left -= 1) {
    const id = utf8(input.block());
    if (!isHexId(id)) throw new RangeError("an invalid node id");
    deadNodes.push(nodeId(id));
  }
  return { ...levels, deadNodes };
}

export function decodeHints(input: ByteReader): Hints {
  const mapVersion = input.u64();
  const isIneligible = input.u8() === 1;
  const groups: { -readonly [Field in keyof GroupHint]: GroupHint[Field] }[] = [];
  for (let left = input.u32(); left > 0; left -= 1) {
    groups.push({
      group: groupId(input.u32()),
      term: toTerm(input.u64()),
      leader: replicaId(input.u64()),
      minMatchIndex: toIndex(input.u64()),
      keys: input.u64(),
      last: toIndex(0),
      databases: [],
      level: 0,
    });
  }
  const wallMs = input.u64();
  for (const hint of groups) hint.last = toIndex(input.u64());
  const voteOnlyGroups: GroupId[] = [];
  for (let left = input.u32(); left > 0; left -= 1) voteOnlyGroups.push(groupId(input.u32()));
  const levels = decodeLevels(input);
  for (const hint of groups) hint.databases = decodeDatabaseHints(input);
  for (const hint of groups) hint.level = input.u16();
  const hints = { mapVersion, isIneligible, groups, wallMs, voteOnlyGroups };
  const createdLevel = input.u16();
  const hashSeeds = [input.u32(), input.u32()] as const;
  const load = input.remaining > 0 && input.u8() === 1 ? { isOverloaded: true } : {};
  const clock = input.remaining > 0 ? { clockOffsetMs: (input.u8() === 1 ? -1 : 1) * input.u64() } : {};
  const indexes = input.remaining > 0 ? { indexStates: decodeIndexStates(input) } : {};
  const lags = input.remaining > 0 ? decodeApplyLags(input, voteOnlyGroups) : {};
  const listers = input.remaining > 0 ? { listers: decodeListers(input) } : {};
  const further = { hashSeeds, ...load, ...clock, ...indexes, ...lags, ...listers };
  return { ...hints, levels: createdLevel === 0 ? levels : { ...levels, createdLevel }, ...further };
}

/** `id` is the attempt whose reply has been dropped. */
export function encodeReplyDropped(id: number): Uint8Array {
  const out = new ByteWriter(9);
  out.u8(MessageTag.replyDropped);
  out.u64(id);
  return out.view();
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
  const isValid =
    Array.isArray(damaged ?? []) &&
    (reports ?? []).every(({ voters, learners, active, caughtUp, searchable = [], indexing = [] }) =>
      [voters, learners, active, caughtUp, searchable, indexing].every(Array.isArray),
    ) &&
    (step === undefined || (step.mark !== undefined && (step.kind === "transfer" || step.change !== undefined)));
  if (!isValid) throw new RangeError("an invalid membership message");
  return { ...(reports && { reports }), ...(step && { step }), ...(damaged && { damaged }) };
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
