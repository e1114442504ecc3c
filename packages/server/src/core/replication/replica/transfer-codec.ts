import { ByteReader, ByteWriter } from "../../base/index.ts";

/** The messages of a snapshot transfer between two replicas of a group (docs/formats/messages.md). */
export type TransferMessage =
  /**
   * Asks whether the receiver takes a snapshot now. The answer is `granted` or `refused`. `snapshot` is the id of the
   * first transfer of this snapshot. It is missing if the sender's version cannot resume transfers.
   */
  | { readonly type: "ask"; readonly id: number; readonly snapshot?: number }
  | { readonly type: "chunk"; readonly id: number; readonly sequence: number; readonly bytes: Uint8Array }
  | { readonly type: "end"; readonly id: number; readonly chunks: number }
  /** Carries MsgSnapshot. The receiver passes it to its Raft core only if it has all rows. */
  | { readonly type: "install"; readonly id: number; readonly message: Uint8Array }
  | { readonly type: "ack"; readonly id: number; readonly chunks: number }
  | { readonly type: "received"; readonly id: number }
  | { readonly type: "installed"; readonly id: number }
  | { readonly type: "refused"; readonly id: number }
  /** `chunks` is the number of this snapshot's chunks that the receiver already has. */
  | { readonly type: "granted"; readonly id: number; readonly chunks: number }
  /** The sender has abandoned the transfer. */
  | { readonly type: "cancelled"; readonly id: number }
  /** A keepalive from a side that waits for its own disk. */
  | { readonly type: "alive"; readonly id: number };

const TYPES = [
  "ask",
  "chunk",
  "end",
  "install",
  "ack",
  "received",
  "installed",
  "refused",
  "granted",
  "cancelled",
  "alive",
] as const;

/** Whether the encoded message begins a transfer, or tells the receiver to replace its rows. */
export const offersSnapshot = (bytes: Uint8Array): boolean =>
  bytes[0] === TYPES.indexOf("ask") || bytes[0] === TYPES.indexOf("install");

export function encodeTransfer(message: TransferMessage): Uint8Array {
  const out = new ByteWriter(64 + (message.type === "chunk" ? message.bytes.length : 0));
  out.u8(TYPES.indexOf(message.type));
  out.u64(message.id);
  switch (message.type) {
    case "chunk":
      out.u32(message.sequence);
      out.block(message.bytes);
      break;
    case "ask":
      if (message.snapshot !== undefined) out.u64(message.snapshot);
      break;
    case "end":
    case "ack":
    case "granted":
      out.u32(message.chunks);
      break;
    case "install":
      out.block(message.message);
      break;
    default:
      break;
  }
  return out.view();
}

/**
 * Chunks and messages are copied, because the frame's buffer is reused. Throws `ShortInput` or `RangeError` for
 * malformed input.
 */
export function decodeTransfer(bytes: Uint8Array): TransferMessage {
  const input = new ByteReader(bytes);
  const type = TYPES[input.u8()];
  const id = input.u64();
  switch (type) {
    case "chunk":
      return { type, id, sequence: input.u32(), bytes: input.block().slice() };
    case "end":
    case "ack":
      return { type, id, chunks: input.u32() };
    case "install":
      return { type, id, message: input.block().slice() };
    case "ask":
      return { type, id, ...(input.remaining > 0 && { snapshot: input.u64() }) };
    case "granted":
      return { type, id, chunks: input.remaining > 0 ? input.u32() : 0 };
    case "received":
    case "installed":
    case "refused":
    case "cancelled":
    case "alive":
      return { type, id };
    default:
      throw new RangeError("unknown part of a snapshot transfer");
  }
}
