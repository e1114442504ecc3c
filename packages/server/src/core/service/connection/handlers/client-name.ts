import { latin1 } from "../../../base/index.ts";
import { type ErrorReply, err } from "../../../execution/commands/index.ts";

/** The maximum length of a client's name, library name or library version. */
const CLIENT_NAME_BYTES_MAX = 256;

export const NAME_CHARACTERS: ErrorReply = err("Client names cannot contain spaces, newlines or special characters.");

/** As in Redis, a name must be printable ASCII without spaces, so that the output of CLIENT LIST can be parsed. */
export function nameFrom(bytes: Uint8Array): string | undefined {
  if (bytes.length > CLIENT_NAME_BYTES_MAX) return undefined;
  return bytes.every((byte) => byte >= 0x21 && byte <= 0x7e) ? latin1(bytes) : undefined;
}
