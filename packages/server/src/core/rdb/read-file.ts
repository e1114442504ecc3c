import { bytesEqual, latin1 } from "../base/index.ts";
import { CHECKSUM_BYTES } from "./crc64.ts";
import { invalid, Opcode, Type, type Vendor, Version, vendorOf } from "./format.ts";
import type { Decoding, RdbInput } from "./input.ts";
import { readModuleId, skipModuleData, UnsupportedValue } from "./module.ts";
import { moduleTypeOf, readModuleValue } from "./module-values.ts";
import { readTemplate } from "./read-hash.ts";
import { readValue, valueTypeOf } from "./read-value.ts";
import { skipArray, skipPathHash } from "./skip.ts";
import { toExpiryMs, type ValueType, type ValueVisitor } from "./value.ts";

export interface KeyHeader {
  readonly database: number;
  readonly key: Uint8Array;
  readonly expiresAtMs: number | undefined;
}

/** Receives the contents of a file while it is decoded. */
export interface FileVisitor {
  /** A named fact about the file or its server, such as `redis-ver`. Old servers store their scripts as `lua`. */
  auxiliary(name: string, value: Uint8Array): void;
  /** The source text of a library of functions. */
  library(code: Uint8Array): void;
  /** Returns the visitor of the key's value. `endKey` follows when the value is complete. */
  beginKey(header: KeyHeader, type: ValueType): ValueVisitor;
  /** With a `problem`, the value cannot be stored, and its visitor may have received only a part of it. */
  endKey(problem?: string): void;
  /** A key whose value was skipped. `type` is what TYPE returns for it. */
  unsupportedKey(header: KeyHeader, type: string): void;
  /** Data of a module that belongs to no value, such as the definition of an index. It was skipped. */
  moduleData(name: string): void;
}

export const MAGIC_BYTES = 9;
/** Files have a checksum from this version on. */
const CHECKSUM_VERSION = 5;
/**
 * The total size of the field names in a file's hash templates (see `Dialect`), which are held in memory. Each name
 * counts as its length plus 100 bytes.
 */
const TEMPLATE_BYTES_MAX = 512 * 1024 * 1024;

const OPCODES: ReadonlySet<number> = new Set(Object.values(Opcode));
const TYPES: ReadonlySet<number> = new Set(Object.values(Type));

const MAGIC = /^(?:REDIS(\d{4})|VALKEY(\d{3}))/;

/** Whether data that begins with these bytes is an RDB file. */
export const isRdb = (start: Uint8Array): boolean => MAGIC.test(latin1(start.subarray(0, MAGIC_BYTES)));

/** Decodes a file up to its checksum. The input may go on, as an append-only file with an RDB preamble does. */
export function* readFile(input: RdbInput, visitor: FileVisitor): Decoding<void> {
  const magic = MAGIC.exec(latin1(yield* input.bytes(MAGIC_BYTES))) ?? invalid("it does not begin like an RDB file");
  const version = Number(magic[1] ?? magic[2]);
  const vendor =
    vendorOf(version) ??
    invalid(
      `it has version ${version}, and the newest known are ${Version.redisNewest} of Redis and ${Version.valkeyNewest} of Valkey`,
    );
  yield* new BodyReader(input, vendor, visitor).read();
  if (version < CHECKSUM_VERSION) return;
  const computed = input.checksum();
  const stored = yield* input.bytes(CHECKSUM_BYTES);
  // A server with `rdbchecksum no` writes zeros.
  if (!bytesEqual(stored, computed) && stored.some((byte) => byte !== 0)) invalid("its checksum is wrong");
}

class BodyReader {
  readonly vendor: Vendor;
  readonly templates: Map<number, readonly Uint8Array[]> = new Map();
  readonly #input: RdbInput;
  readonly #visitor: FileVisitor;
  #templateBytes = 0;
  #database = 0;
  /** The expiry time of the next key. */
  #expiresAtMs: number | undefined;

  constructor(input: RdbInput, vendor: Vendor, visitor: FileVisitor) {
    this.#input = input;
    this.vendor = vendor;
    this.#visitor = visitor;
  }

  *read(): Decoding<void> {
    const input = this.#input;
    for (let type = yield* input.byte(); type !== Opcode.end; type = yield* input.byte()) {
      if (OPCODES.has(type)) {
        yield* this.#readOpcode(type);
        continue;
      }
      // An unknown byte need not precede a key, and an attempt to read one could make the file seem truncated.
      if (!TYPES.has(type)) invalid(`a value or an opcode has the unknown type ${type}`);
      const header = { database: this.#database, key: yield* input.string(), expiresAtMs: this.#expiresAtMs };
      this.#expiresAtMs = undefined;
      const valueType = valueTypeOf(type, this.vendor);
      if (type === Type.module) yield* this.#readModuleValue(header);
      else if (valueType === undefined) this.#visitor.unsupportedKey(header, yield* this.#skipValue(type));
      else {
        yield* readValue(input, type, this, this.#visitor.beginKey(header, valueType));
        this.#visitor.endKey();
      }
    }
  }

  *#readModuleValue(header: KeyHeader): Decoding<void> {
    const [input, visitor] = [this.#input, this.#visitor];
    const id = yield* readModuleId(input);
    const type = moduleTypeOf(id);
    if (type === undefined) {
      yield* skipModuleData(input);
      return visitor.unsupportedKey(header, id.name);
    }
    try {
      yield* readModuleValue(input, type, id.version, visitor.beginKey(header, type));
    } catch (error) {
      if (!(error instanceof UnsupportedValue)) throw error;
      yield* skipModuleData(input);
      return visitor.endKey(error.message);
    }
    visitor.endKey();
  }

  /** Returns the name of the value's type. */
  *#skipValue(type: number): Decoding<string> {
    if (type === Type.array && this.vendor === "redis") {
      yield* skipArray(this.#input);
      return "array";
    }
    if (type === Type.pathHash && this.vendor === "valkey") {
      yield* skipPathHash(this.#input);
      return "pathhash";
    }
    if (type !== Type.opaqueModule) invalid(`a value has the unknown type ${type}`);
    const { name } = yield* readModuleId(this.#input);
    return invalid(`a value of the module ${name} has an encoding that cannot be skipped`);
  }

  *#readOpcode(opcode: number): Decoding<void> {
    const input = this.#input;
    switch (opcode) {
      case Opcode.database:
        this.#database = yield* input.length();
        return;
      case Opcode.expiryMs:
      case Opcode.expirySeconds: {
        const ms = opcode === Opcode.expiryMs ? yield* input.signed(8) : (yield* input.signed(4)) * 1000;
        this.#expiresAtMs = ms === -1 ? undefined : toExpiryMs(ms);
        return;
      }
      case Opcode.auxiliary:
        return this.#visitor.auxiliary(latin1((yield* input.string()).subarray(0, 100)), yield* input.string());
      case Opcode.library:
        return this.#visitor.library(yield* input.string());
      case Opcode.moduleData:
        this.#visitor.moduleData((yield* readModuleId(input)).name);
        return yield* skipModuleData(input);
      case Opcode.hashTemplate:
        return yield* this.#readTemplate();
      case Opcode.vendorSpecific:
        return yield* this.vendor === "redis" ? this.#skipKeyMetadata() : this.#skipSlotImport();
      case Opcode.frequency:
        return void (yield* input.byte());
      case Opcode.enterpriseRamLru:
      case Opcode.enterpriseSlot:
      case Opcode.idleTime:
        return yield* this.#skipLengths(1);
      case Opcode.tableSizes:
        return yield* this.#skipLengths(2);
      case Opcode.slotInfo:
        return yield* this.#skipLengths(3);
      default:
        return invalid("it has functions in the format of a release candidate of Redis 7.0");
    }
  }

  *#skipLengths(count: number): Decoding<void> {
    for (let left = count; left > 0; left -= 1) yield* this.#input.length();
  }

  *#readTemplate(): Decoding<void> {
    const id = yield* this.#input.length();
    const names = yield* readTemplate(this.#input);
    this.#templateBytes += names.reduce((sum, { length }) => sum + length + 100, 100);
    if (this.#templateBytes > TEMPLATE_BYTES_MAX) invalid(`its hash templates exceed ${TEMPLATE_BYTES_MAX} bytes`);
    this.templates.set(id, names);
  }

  *#skipKeyMetadata(): Decoding<void> {
    for (let left = yield* this.#input.length(); left > 0; left -= 1) {
      yield* this.#input.bytes(4);
      yield* skipModuleData(this.#input);
    }
    this.#visitor.moduleData("metadata of keys");
  }

  /** The name of the import, and its ranges of slots. */
  *#skipSlotImport(): Decoding<void> {
    yield* this.#input.string();
    yield* this.#skipLengths(2 * (yield* this.#input.length()));
  }
}
