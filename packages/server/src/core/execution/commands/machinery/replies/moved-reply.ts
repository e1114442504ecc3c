import { hashSlotOf, type Slot } from "../../../../base/index.ts";
import { type ErrorReply, errorReply } from "./errors.ts";

/**
 * Redirects a client to another node. The error names only the hash slot, although a `Slot` also holds the database.
 */
export function movedReply(
  slot: Slot,
  to: { readonly host: string; readonly clusterPort: number } | undefined,
): ErrorReply {
  return errorReply("MOVED", `${hashSlotOf(slot)} ${to === undefined ? "" : `${to.host}:${to.clusterPort}`}`);
}
