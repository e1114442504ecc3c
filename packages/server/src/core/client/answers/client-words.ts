import { latin1 } from "../../base/index.ts";
import { type ErrorReply, err } from "../../command/index.ts";

/** What a connection says about itself (name, library). */
const CLIENT_NAME_BYTES_MAX = 256;

export const NAME_CHARACTERS: ErrorReply = err("Client names cannot contain spaces, newlines or special characters.");

/** Redis' rule: printable ASCII without space, so that CLIENT LIST stays one line a client, one word a field. */
export function nameFrom(bytes: Uint8Array): string | undefined {
  if (bytes.length > CLIENT_NAME_BYTES_MAX) return undefined;
  return bytes.every((byte) => byte >= 0x21 && byte <= 0x7e) ? latin1(bytes) : undefined;
}
