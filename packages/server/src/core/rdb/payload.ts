import { bytesEqual, u16At } from "../base/index.ts";
import { CHECKSUM_BYTES, Crc64 } from "./crc64.ts";
import { invalid, Opcode, Type, type Vendor, Version, vendorOf } from "./format.ts";
import { decodeAll } from "./input.ts";
import { RdbOutput } from "./output.ts";
import { readValue, valueTypeOf } from "./read-value.ts";
import type { ValueSource, ValueType, ValueVisitor } from "./value.ts";
import { encodingOf, versionOf, writeValue } from "./write-value.ts";

/* The payloads of DUMP and FUNCTION DUMP: a body, the u16 RDB version, and the checksum of both. */

const FOOTER_BYTES = 2 + CHECKSUM_BYTES;

export interface Payload {
  readonly body: Uint8Array;
  readonly vendor: Vendor;
}

/**
 * Returns undefined if the version is unknown or the checksum is wrong. With `mayLackChecksum`, a checksum of zeros is
 * accepted, which a master may send to its replicas.
 */
export function openPayload(bytes: Uint8Array, mayLackChecksum = false): Payload | undefined {
  if (bytes.length < FOOTER_BYTES) return undefined;
  const vendor = vendorOf(u16At(bytes, bytes.length - FOOTER_BYTES));
  const stored = bytes.subarray(-CHECKSUM_BYTES);
  const isIntact =
    (mayLackChecksum && stored.every((byte) => byte === 0)) ||
    bytesEqual(stored, new Crc64().update(bytes.subarray(0, -CHECKSUM_BYTES)).digest());
  return vendor !== undefined && isIntact ? { body: bytes.subarray(0, -FOOTER_BYTES), vendor } : undefined;
}

/** Appends the footer to the body in `out`, and returns the payload. */
export function sealPayload(out: RdbOutput, version: number): Uint8Array {
  out.u16(version);
  out.bytes(new Crc64().update(out.view()).digest());
  return out.view();
}

/** Encodes a value as DUMP does. `onProgress` is called with the size so far after each element, and may throw. */
export function encodeValue(value: ValueSource, vendor: Vendor, onProgress?: (bytes: number) => void): Uint8Array {
  const out = new RdbOutput();
  out.u8(encodingOf(value, vendor));
  for (const _ of writeValue(out, value, vendor)) onProgress?.(out.length);
  return sealPayload(out, versionOf(value, vendor));
}

/** The type of the value in a payload of DUMP. Throws InvalidRdb if it is not supported. */
export function payloadTypeOf({ body, vendor }: Payload): ValueType {
  const type = body[0] ?? invalid("the payload is empty");
  const isModule = type === Type.module || type === Type.opaqueModule;
  return (
    valueTypeOf(type, vendor) ??
    invalid(`${isModule ? "values of modules" : `values of type ${type}`} are not supported`)
  );
}

/** Decodes a payload of DUMP. Throws InvalidRdb. For `onExpand`, see `RdbInput`. */
export function decodeValue(payload: Payload, visitor: ValueVisitor, onExpand?: (bytes: number) => void): void {
  payloadTypeOf(payload);
  const { body } = payload;
  decodeAll(body.subarray(1), (input) => readValue(input, body[0] as number, payload, visitor), onExpand);
}

/** Encodes the source texts of libraries as FUNCTION DUMP does. */
export function encodeFunctions(codes: Iterable<Uint8Array>): Uint8Array {
  const out = new RdbOutput();
  for (const code of codes) {
    out.u8(Opcode.library);
    out.string(code);
  }
  return sealPayload(out, Version.redis7);
}

/** Returns the source texts in a payload of FUNCTION DUMP. Throws InvalidRdb, also if they exceed `bytesMax`. */
export function decodeFunctions({ body }: Payload, bytesMax: number): Uint8Array[] {
  const codes: Uint8Array[] = [];
  let bytes = 0;
  const mustFit = (more: number): void => {
    if (bytes + more > bytesMax) invalid(`the libraries exceed ${bytesMax} bytes`);
  };
  decodeAll(
    body,
    function* (input) {
      while (input.offset < body.length) {
        if ((yield* input.byte()) !== Opcode.library) invalid("given type is not a function");
        const code = yield* input.string();
        if (code.length === 0) invalid("a library is empty");
        mustFit(code.length);
        bytes += code.length;
        codes.push(code);
      }
    },
    mustFit,
  );
  return codes;
}
