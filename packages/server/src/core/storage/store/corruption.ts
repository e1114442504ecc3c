import { type ErrorCode, errorCatalogue, SherdError, utf8, utf8Bytes } from "../../base/index.ts";

/**
 * Builds the error for corrupt rows. `where` is the file and offset that the engine cannot read. It is undefined if the
 * engine returned a row whose own checksum is wrong.
 */
export function corruptionError(what: string, where: string | undefined): SherdError {
  if (where === undefined) return new SherdError("SHERD_ROW_DAMAGED", `${what}.`);
  return new SherdError("SHERD_STORE_DAMAGED", `${what}: ${where}.`);
}

/** The system row that records why a keyspace's rows were discarded: the error code and the error's detail. */
export const CORRUPTION_ROW = "damage";

export const encodeCorruption = ({ code, detail }: SherdError): Uint8Array => utf8Bytes(`${code}\n${detail}`);

export function decodeCorruption(row: Uint8Array | undefined): SherdError {
  if (row === undefined) return new SherdError("SHERD_STORE_DAMAGED", "The cause was not recorded.");
  const [code, ...detail] = utf8(row).split("\n");
  const known = code !== undefined && code in errorCatalogue ? (code as ErrorCode) : "SHERD_STORE_DAMAGED";
  return new SherdError(known, detail.join("\n"));
}

/** Compares two keys bytewise, as the engine does. */
export function isBefore(left: Uint8Array, right: Uint8Array): boolean {
  for (let at = 0; at < left.length && at < right.length; at += 1) {
    const [one, other] = [left[at] as number, right[at] as number];
    if (one !== other) return one < other;
  }
  return left.length < right.length;
}
