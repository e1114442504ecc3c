/**
 * rdb: the serialization format of Redis and Valkey, for files and for the payloads of DUMP and FUNCTION DUMP.
 *
 * It reads every encoding of Redis 2 to 8 and of Valkey, and writes one encoding for each type. A decoder is a
 * coroutine that yields when it needs input, so the same code reads a payload in time slices and a file as a stream.
 *
 * Invariants
 * - Any input is either decoded or rejected with `InvalidRdb`. The memory in use does not grow with a value's size,
 *   except for a single element, a JSON document, and the consumer groups of a stream.
 * - RESTORE and DUMP run in log entries. What this folder accepts and writes is therefore part of format level 3, or of
 *   level 4 for the values of modules. A later change must depend on the level.
 *
 * It does not: know about rows or commands, or do I/O.
 */
export { InvalidRdb, RDB_TARGETS, type RdbTarget } from "./format.ts";
export { type Decoding, RdbInput, withoutPause } from "./input.ts";
export { storableJson, textPieces } from "./json.ts";
export {
  decodeFunctions,
  decodeValue,
  encodeFunctions,
  encodeValue,
  encodeValueInSteps,
  isPlainPayload,
  openPayload,
  openPayloadInSteps,
  type Payload,
  payloadTypeOf,
} from "./payload.ts";
export { PlainPayloadWriter, sizeOfPlainPayload } from "./plain-payload.ts";
export { type FileVisitor, isRdb, type KeyHeader, MAGIC_BYTES, readFile } from "./read-file.ts";
export * from "./value.ts";
export { RdbFileWriter } from "./write-file.ts";
