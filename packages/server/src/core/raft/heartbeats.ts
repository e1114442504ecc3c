import { ByteWriter, type ReplicaId, type Term } from "../base/index.ts";
import { writeVarint } from "./varint.ts";

/** The values of `MessageType` in eraftpb.proto. */
const TYPES = { heartbeat: 8, response: 9 } as const;

/**
 * Encodes a heartbeat, or the response to one, for `RaftCore.step`. It has no commit index and no ReadIndex context, so
 * it commits nothing and confirms no read. It only shows that its sender is alive.
 */
export function encodeEmptyHeartbeat(type: keyof typeof TYPES, from: ReplicaId, to: ReplicaId, term: Term): Uint8Array {
  const out = new ByteWriter(32);
  // These are the fields 1 to 4 of `Message`, which are varints.
  for (const [at, value] of [TYPES[type], to, from, term].entries()) {
    out.u8((at + 1) << 3);
    writeVarint(out, value);
  }
  return out.view();
}
