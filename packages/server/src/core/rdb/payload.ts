import { bytesEqual, NEWEST_RULES, type Rules, runToEnd, type Steps, u16At } from "../base/index.ts";
import { CHECKSUM_BYTES, Crc64 } from "./crc64.ts";
import { invalid, Opcode, type RdbTarget, Type, type Vendor, Version, vendorOf } from "./format.ts";
import { type Decoding, decodeAll, RdbInput, STEP_BYTES, withoutPause } from "./input.ts";
import { type ModuleId, readModuleId } from "./module.ts";
import { type ModuleType, moduleTypeOf, readModuleValue } from "./module-values.ts";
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
 * accepted, which a master may send to its replicas. A command must pass the rules of its level.
 */
export const openPayload = (
  bytes: Uint8Array,
  mayLackChecksum = false,
  rules: Rules = NEWEST_RULES,
): Payload | undefined => withoutPause(openPayloadInSteps(bytes, rules, () => {}, mayLackChecksum));

/** Works like `openPayload`, and yields between steps. `onStep` is called with the size of each, and may throw. */
export function* openPayloadInSteps(
  bytes: Uint8Array,
  rules: Rules,
  onStep: (bytes: number) => void,
  mayLackChecksum = false,
): Decoding<Payload | undefined> {
  const vendor = bytes.length < FOOTER_BYTES ? undefined : vendorOfPayload(bytes, rules);
  if (vendor === undefined) return undefined;
  const payload = { body: bytes.subarray(0, -FOOTER_BYTES), vendor };
  const end = bytes.length - CHECKSUM_BYTES;
  const stored = bytes.subarray(end);
  if (mayLackChecksum && stored.every((byte) => byte === 0)) return payload;
  const crc = new Crc64();
  for (let at = 0; at < end; at += STEP_BYTES) {
    if (at > 0) yield;
    const part = bytes.subarray(at, Math.min(at + STEP_BYTES, end));
    onStep(part.length);
    crc.update(part);
  }
  return bytesEqual(stored, crc.digest()) ? payload : undefined;
}

/**
 * Migration tools label whatever they have read with an old RDB version, so that every server accepts it. In such a
 * payload, type 22 has Valkey's layout, because no release of Redis writes this type.
 */
function vendorOfPayload(bytes: Uint8Array, rules: Rules): Vendor | undefined {
  const version = u16At(bytes, bytes.length - FOOTER_BYTES);
  if (version > Version.valkey && !rules.acceptsRdbVersion81) return undefined;
  return bytes[0] === Type.hashWithAbsoluteTtls && version < Version.redisFieldTtls ? "valkey" : vendorOf(version);
}

/** Appends the footer to the body in `out`, and returns the payload. */
export function appendTrailer(out: RdbOutput, version: number): Uint8Array {
  out.u16(version);
  out.bytes(new Crc64().update(out.view()).digest());
  return out.view();
}

/** Encodes a value as DUMP does. */
export const encodeValue = (value: ValueSource, target: RdbTarget): Uint8Array =>
  runToEnd(encodeValueInSteps(value, target, Number.POSITIVE_INFINITY));

/** Yields after every `stepElements` elements. `onProgress` is called with the size so far after each, and may throw. */
export function* encodeValueInSteps(
  value: ValueSource,
  target: RdbTarget,
  stepElements: number,
  onProgress?: (bytes: number) => void,
): Steps<Uint8Array> {
  const out = new RdbOutput();
  out.u8(encodingOf(value, target));
  let elements = 0;
  for (const _ of writeValue(out, value, target)) {
    onProgress?.(out.length);
    elements += 1;
    if (elements % stepElements === 0) yield;
  }
  return appendTrailer(out, versionOf(value, target));
}

const supportedTypeOf = (id: ModuleId): ModuleType =>
  moduleTypeOf(id) ?? invalid(`the type ${id.name} is not supported`);

/**
 * The type of the value in a payload of DUMP. Throws InvalidRdb if it is not supported. `acceptsModules` is false for
 * RESTORE below format level 4.
 */
export function payloadTypeOf({ body, vendor }: Payload, acceptsModules = true): ValueType {
  const type = body[0] ?? invalid("the payload is empty");
  if (type === Type.module && acceptsModules) {
    const input = new RdbInput();
    input.push(body.subarray(1));
    input.end();
    return supportedTypeOf(withoutPause(readModuleId(input)));
  }
  const isModule = type === Type.module || type === Type.opaqueModule;
  return (
    valueTypeOf(type, vendor) ??
    invalid(`${isModule ? "values of modules" : `values of type ${type}`} are not supported`)
  );
}

/**
 * Whether a payload is certain to hold a whole value without field TTLs. Other servers give their own meanings to the
 * later type bytes. A server that `hasFieldTtls` may omit them if it writes a version that cannot hold them.
 */
export const isPlainPayload = (bytes: Uint8Array, hasFieldTtls: boolean): boolean =>
  bytes.length > FOOTER_BYTES &&
  (bytes[0] as number) <= Type.setListpack &&
  (!hasFieldTtls || u16At(bytes, bytes.length - FOOTER_BYTES) >= Version.redisFieldTtls);

/** Decodes a payload of DUMP, and yields between steps. Throws InvalidRdb. For `onExpand`, see `RdbInput`. */
export function decodeValue(
  payload: Payload,
  visitor: ValueVisitor,
  onExpand?: (bytes: number) => void,
): Decoding<void> {
  payloadTypeOf(payload);
  const { body } = payload;
  const type = body[0] as number;
  const read = (input: RdbInput): Decoding<void> =>
    type === Type.module ? readWithModuleId(input, visitor) : readValue(input, type, payload, visitor);
  return decodeAll(body.subarray(1), read, onExpand);
}

function* readWithModuleId(input: RdbInput, visitor: ValueVisitor): Decoding<void> {
  const id = yield* readModuleId(input);
  yield* readModuleValue(input, supportedTypeOf(id), id.version, visitor);
}

/** Encodes the source texts of libraries as FUNCTION DUMP does. */
export function encodeFunctions(codes: Iterable<Uint8Array>): Uint8Array {
  const out = new RdbOutput();
  for (const code of codes) {
    out.u8(Opcode.library);
    out.string(code);
  }
  return appendTrailer(out, Version.redis7);
}

/** Returns the source texts in a payload of FUNCTION DUMP. Throws InvalidRdb, also if they exceed `bytesMax`. */
export function decodeFunctions({ body }: Payload, bytesMax: number): Uint8Array[] {
  const codes: Uint8Array[] = [];
  let bytes = 0;
  const mustFit = (more: number): void => {
    if (bytes + more > bytesMax) invalid(`the libraries exceed ${bytesMax} bytes`);
  };
  const steps = decodeAll(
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
  withoutPause(steps);
  return codes;
}
