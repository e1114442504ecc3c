import {
  ByteReader,
  ByteWriter,
  type GroupId,
  groupId,
  latin1,
  latin1Bytes,
  type ReplicaId,
  replicaId,
  type Slot,
  smallCopy,
  type Term,
  term as toTerm,
  UNSHARED_MESSAGE_BYTES_MIN,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import { type Reply, replyBytes, ScriptCalls, withScriptCalls } from "../../execution/commands/index.ts";
import {
  decodeCommandArgs,
  decodeDatabase,
  decodeReply,
  decodeSequence,
  encodeCommandArgs,
  encodeDatabase,
  encodeReply,
  encodeSequence,
  NO_PIPELINE,
  NO_SESSION,
  type SessionHeader,
  slotField,
  type WriterId,
} from "../../execution/state-machine/index.ts";
import { MessageTag } from "./tags.ts";

/** A command that is forwarded to the leader's node. */
export interface Forward {
  /** Identifies this attempt, that is, this one sending of the command. The reply carries the same id. */
  readonly id: number;
  readonly group: GroupId;
  readonly opcode: number;
  readonly slot: Slot;
  readonly sessionHeader: SessionHeader | undefined;
  /** For a read: identifies the client on the sending node, so that the leader serves the clients' reads fairly. */
  readonly client?: number | undefined;
  readonly args: readonly Uint8Array[];
  /** Requests that the reply include the commands that scripts call, for MONITOR. */
  readonly traced?: boolean | undefined;
  /** Links the writes of one connection: once the shard has escalated one, it escalates the later ones too. */
  readonly pipelineId?: number | undefined;
  /** The client that must get no invalidation for this write (CLIENT TRACKING NOLOOP). */
  readonly writer?: WriterId | undefined;
  /** For a read: the sender's replica and its term. They confirm the leader, and may save it a ReadIndex round. */
  readonly confirmation?: { readonly replica: ReplicaId; readonly term: Term } | undefined;
}

/**
 * The leader's response to a forwarded command. It has one of four outcomes:
 * - `reply` is set: the command has run, or has been rejected with that error.
 * - `heldReplyBytes` is set: the command has run, and its reply must be fetched.
 * - `declinedReplyBytes` is set: the reply was dropped. The command is safe to repeat, and must be sent again later.
 * - None of them is set: the command was not executed, and the attempt had no effect.
 */
export interface ForwardReply {
  readonly id: number;
  readonly reply: Reply | undefined;
  /** True if the read may have been executed after commands that were sent later. */
  readonly late?: boolean;
  /** The approximate size of a read's reply that the leader has dropped, because it cannot buffer it for the link. */
  readonly declinedReplyBytes?: number;
  /**
   * The memory that a large reply takes. The leader holds such a reply and *offers* it: it sends only this size, and
   * the forwarding node then fetches the reply (see `ReplyReceiver`). A node that has forwarded a command to itself
   * gets both this size and `reply`.
   */
  readonly heldReplyBytes?: number;
  /** Set for a traced command, or if a script has changed databases. Decoding attaches it to the reply instead. */
  readonly scriptCalls?: ScriptCalls;
  /** The version of the newest fence of a standby that the sender knows. */
  readonly standbyFence?: number;
}

const NO_CLIENT = 0;
/** Client numbers wrap around on the wire. The leader then schedules the reads of two clients as those of one. */
const CLIENTS_MAX = 2 ** 32;

/** The tag, id and kind, plus the bytes that an encoded reply may need beyond `replyBytes`. */
const REPLY_OVERHEAD_BYTES = 32;

/** The kinds of replies to forwarded commands. The values are part of the wire format: never reuse one. */
const ForwardReplyKind = {
  notExecuted: 0,
  reply: 1,
  lateReply: 2,
  replyDeclined: 3,
  replyHeld: 4,
  lateReplyHeld: 5,
  /** This is a prefix, after which another kind follows. */
  standbyFence: 6,
} as const;

/** Messages up to this size are encoded in one shared buffer, because allocating one costs more than the command. */
const SHORT_BYTES_MAX = 8 * 1024;
const sharedOutput = new ByteWriter(SHORT_BYTES_MAX);

/** Returns a buffer for encoding a message of about this size. Pass it to `messageOf` to get the message. */
function outputFor(bytes: number): ByteWriter {
  if (bytes > SHORT_BYTES_MAX) return new ByteWriter(bytes);
  sharedOutput.reset();
  return sharedOutput;
}

const messageOf = (out: ByteWriter): Uint8Array => (out === sharedOutput ? smallCopy(out.view()) : out.view());

/** The bits of the optional flags byte at the end of a forwarded command. */
const FORWARD_TRACED = 1;
const FORWARD_HAS_PIPELINE_ID = 2;
const FORWARD_CONFIRMED = 4;
const FORWARD_WRITER = 8;

/** The size of all fields except `args` and `writer`. */
const FORWARD_OVERHEAD_BYTES = 72;

export function encodeForward(forward: Forward): Uint8Array {
  const { pipelineId = NO_PIPELINE, confirmation, writer } = forward;
  const overheadBytes = FORWARD_OVERHEAD_BYTES + (writer?.length ?? 0);
  const out = outputFor(forward.args.reduce((bytes, { length }) => bytes + 4 + length, overheadBytes));
  out.u8(MessageTag.forward);
  out.u64(forward.id);
  out.u32(forward.group);
  out.u16(forward.opcode);
  out.u16(slotField(forward.slot));
  const sessionHeader = forward.sessionHeader;
  out.u64(sessionHeader === undefined ? NO_SESSION : sessionHeader.session);
  if (sessionHeader === undefined) out.u32(forward.client === undefined ? NO_CLIENT : forward.client % CLIENTS_MAX);
  else encodeSequence(out, sessionHeader);
  encodeCommandArgs(out, forward.args);
  encodeDatabase(out, forward.slot);
  let flags = forward.traced === true ? FORWARD_TRACED : 0;
  if (pipelineId !== NO_PIPELINE) flags |= FORWARD_HAS_PIPELINE_ID;
  if (confirmation !== undefined) flags |= FORWARD_CONFIRMED;
  if (writer !== undefined) flags |= FORWARD_WRITER;
  if (flags !== 0) out.u8(flags);
  if (pipelineId !== NO_PIPELINE) out.u32(pipelineId);
  if (confirmation !== undefined) {
    out.u64(confirmation.replica);
    out.u64(confirmation.term);
  }
  if (writer !== undefined) out.block(latin1Bytes(writer));
  return messageOf(out);
}

/** Copies small input, whose buffer is reused. The transport never reuses the buffer of a large message. */
const retainable = (bytes: Uint8Array): Uint8Array =>
  bytes.length > UNSHARED_MESSAGE_BYTES_MIN ? bytes : smallCopy(bytes);
const decodeRetainableArgs = (input: ByteReader): Uint8Array[] =>
  input.bytes.length > UNSHARED_MESSAGE_BYTES_MIN ? decodeCommandArgs(input) : decodeCommandArgs(input).map(smallCopy);

/** The decoded arguments stay valid after the frame's buffer is reused. */
export function decodeForward(input: ByteReader): Forward {
  const id = input.u64();
  const group = groupId(input.u32());
  const opcode = input.u16();
  const field = input.u16();
  const session = input.u64();
  const sessionHeader =
    session === NO_SESSION ? undefined : { session, sequence: 0, ackedBelow: 0, isFromClient: false };
  if (sessionHeader !== undefined) decodeSequence(input, sessionHeader);
  const clientField = sessionHeader === undefined ? input.u32() : NO_CLIENT;
  const client = clientField === NO_CLIENT ? undefined : clientField;
  const args = decodeRetainableArgs(input);
  const slot = decodeDatabase(input, field);
  const flags = input.remaining > 0 ? input.u8() : 0;
  const traced = (flags & FORWARD_TRACED) === 0 ? undefined : true;
  const pipelineId = (flags & FORWARD_HAS_PIPELINE_ID) === 0 ? undefined : input.u32();
  const confirmation =
    (flags & FORWARD_CONFIRMED) === 0 ? undefined : { replica: replicaId(input.u64()), term: toTerm(input.u64()) };
  const writer = (flags & FORWARD_WRITER) === 0 ? undefined : latin1(input.block());
  return { id, group, opcode, slot, sessionHeader, client, args, traced, pipelineId, confirmation, writer };
}

export function encodeForwardReply(message: ForwardReply): Uint8Array {
  const { reply, declinedReplyBytes, heldReplyBytes, scriptCalls } = message;
  const out = outputFor(REPLY_OVERHEAD_BYTES + (reply === undefined ? 0 : replyBytes(reply)));
  out.u8(MessageTag.forwardReply);
  out.u64(message.id);
  if (message.standbyFence !== undefined) {
    out.u8(ForwardReplyKind.standbyFence);
    out.u64(message.standbyFence);
  }
  if (declinedReplyBytes !== undefined) {
    out.u8(ForwardReplyKind.replyDeclined);
    out.u32(declinedReplyBytes);
  } else if (heldReplyBytes !== undefined) {
    out.u8(message.late === true ? ForwardReplyKind.lateReplyHeld : ForwardReplyKind.replyHeld);
    out.u64(heldReplyBytes);
  } else if (reply === undefined) out.u8(ForwardReplyKind.notExecuted);
  else {
    out.u8(message.late === true ? ForwardReplyKind.lateReply : ForwardReplyKind.reply);
    encodeReply(out, reply);
  }
  if (scriptCalls !== undefined) encodeScriptCalls(out, scriptCalls);
  return messageOf(out);
}

/**
 * The decoded reply stays valid after the frame's buffer is reused, because it may have to wait for earlier replies on
 * its connection.
 */
export function decodeForwardReply(input: ByteReader): ForwardReply {
  const id = input.u64();
  const kind = input.u8();
  if (kind !== ForwardReplyKind.standbyFence) return decodeReplyOfKind(input, id, kind);
  const standbyFence = input.u64();
  return { ...decodeReplyOfKind(input, id, input.u8()), standbyFence };
}

function decodeReplyOfKind(input: ByteReader, id: number, kind: number): ForwardReply {
  if (kind === ForwardReplyKind.notExecuted) return { id, reply: undefined };
  if (kind === ForwardReplyKind.replyDeclined) return { id, reply: undefined, declinedReplyBytes: input.u32() };
  if (kind === ForwardReplyKind.replyHeld || kind === ForwardReplyKind.lateReplyHeld) {
    const offer = { id, reply: undefined, late: kind === ForwardReplyKind.lateReplyHeld, heldReplyBytes: input.u64() };
    return input.remaining === 0 ? offer : { ...offer, scriptCalls: decodeScriptCalls(input) };
  }
  if (kind > ForwardReplyKind.lateReplyHeld) throw new RangeError(`reply of kind ${kind}`);
  const rest = new ByteReader(retainable(input.take(input.remaining)));
  const reply = withScriptCalls(decodeReply(rest), rest.remaining === 0 ? undefined : decodeScriptCalls(rest));
  return { id, reply, late: kind === ForwardReplyKind.lateReply };
}

function encodeScriptCalls(out: ByteWriter, { lines, omitted, databaseChanges }: ScriptCalls): void {
  out.u32(omitted);
  out.u32(lines.length);
  for (const line of lines) out.block(utf8Bytes(line));
  if (databaseChanges !== undefined) out.block(utf8Bytes(databaseChanges.join("\n")));
}

function decodeScriptCalls(input: ByteReader): ScriptCalls {
  const calls = new ScriptCalls();
  calls.omitted = input.u32();
  for (let left = input.u32(); left > 0; left -= 1) calls.add(utf8(input.block()));
  if (input.remaining > 0) calls.databaseChanges = utf8(input.block()).split("\n");
  return calls;
}
