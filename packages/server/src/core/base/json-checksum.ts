/**
 * A checksum for a small file that holds one JSON object. A file with blocks of two versions can still be valid JSON, as
 * after a lost write. The checksum is the object's last member.
 */
import { crc32 } from "./crc32.ts";
import { latin1, utf8, utf8Bytes } from "./text.ts";

const TRAILER = /^,"checksum":"([0-9a-f]{8})"}\n$/;
const TRAILER_BYTES = ',"checksum":"01234567"}\n'.length;

/** Returns the content of the file. `json` must be an object with at least one member, and end with its brace. */
export function withJsonChecksum(json: Uint8Array): Uint8Array {
  const members = json.subarray(0, -1);
  return utf8Bytes(`${utf8(members)},"checksum":"${crc32(members).toString(16).padStart(8, "0")}"}\n`);
}

/** A file of an older release has no checksum, and so does not fail. */
export function failsJsonChecksum(file: Uint8Array): boolean {
  const stored = TRAILER.exec(latin1(file.subarray(-TRAILER_BYTES)))?.[1];
  return stored !== undefined && Number.parseInt(stored, 16) !== crc32(file.subarray(0, -TRAILER_BYTES));
}
