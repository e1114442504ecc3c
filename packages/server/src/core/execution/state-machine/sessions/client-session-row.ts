/** A client's session (see `ClientSessions`), and the format of its system row. */

import { ByteReader, ByteWriter, type SlotRange } from "../../../base/index.ts";
import { readRange, writeRange } from "../moves/format.ts";
import { readList, writeList } from "../two-phase/wire.ts";

const FORMAT = 1;

export interface ClientSession {
  readonly id: number;
  /**
   * Sequence numbers start after this number. The client chooses it at random, so another session with the same id, for
   * example in another cluster, has other sequence numbers.
   */
  readonly base: number;
  ackedBelow: number;
  usedMs: number;
  replyBytes: number;
  /**
   * The replies that the client has not acknowledged. The map is undefined while there are none, which is the usual
   * case.
   */
  replies: Map<number, Uint8Array> | undefined;
  /** The log time at which the client opened the session. It is 0 if that was below format level 3, or by a wrong time. */
  openedMs: number;
  /** The session's ids in the shards that it was adopted from. The client may still use them. */
  readonly formerIds: readonly number[];
  /** The session cannot tell which of its writes to these slots have run, because their replies may have expired. */
  unknownSlots: readonly SlotRange[];
}

export function encodeSession(session: ClientSession): Uint8Array {
  const { id, base, ackedBelow, usedMs, replyBytes, replies, openedMs, formerIds, unknownSlots } = session;
  const out = new ByteWriter(64 + replyBytes + (replies?.size ?? 0) * 12);
  out.u8(FORMAT);
  out.u64(id);
  out.u64(base);
  out.u64(ackedBelow);
  out.u64(usedMs);
  out.u32(replies?.size ?? 0);
  for (const [sequence, bytes] of replies ?? []) {
    out.u64(sequence);
    out.block(bytes);
  }
  if (openedMs > 0 || formerIds.length > 0 || unknownSlots.length > 0) {
    out.u64(openedMs);
    writeList(out, formerIds, (_, formerId) => out.u64(formerId));
    writeList(out, unknownSlots, writeRange);
  }
  return out.copy();
}

export function decodeSession(row: Uint8Array): ClientSession {
  const input = new ByteReader(row);
  const format = input.u8();
  if (format !== FORMAT) throw new RangeError(`row of a client's session has format ${format}`);
  const [id, base, ackedBelow, usedMs] = [input.u64(), input.u64(), input.u64(), input.u64()];
  const replies = readList(input, () => [input.u64(), input.block().slice()] as const);
  const isLevel3 = input.remaining > 0;
  return {
    id,
    base,
    ackedBelow,
    usedMs,
    ...keptReplies(replies),
    openedMs: isLevel3 ? input.u64() : 0,
    formerIds: isLevel3 ? readList(input, () => input.u64()) : [],
    unknownSlots: isLevel3 ? readList(input, readRange) : [],
  };
}

/** The fields of a session that keeps these replies, each with its sequence number. */
export function keptReplies(
  numbered: readonly (readonly [number, Uint8Array])[],
): Pick<ClientSession, "replyBytes" | "replies"> {
  const replies = new Map(numbered);
  const replyBytes = [...replies.values()].reduce((bytes, { length }) => bytes + length, 0);
  return { replyBytes, replies: replies.size > 0 ? replies : undefined };
}
