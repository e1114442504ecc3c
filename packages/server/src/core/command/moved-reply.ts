import { hashSlotOf, type Slot } from "../base/index.ts";
import { type ErrorReply, errorReply } from "./errors.ts";

/** Sends a client to another node. It is told the hash slot alone, without the database that a `Slot` also holds. */
export function movedReply(
  slot: Slot,
  to: { readonly host: string; readonly clusterPort: number } | undefined,
): ErrorReply {
  return errorReply("MOVED", `${hashSlotOf(slot)} ${to === undefined ? "" : `${to.host}:${to.clusterPort}`}`);
}
