import { assert, latin1Bytes } from "../base/index.ts";
import { Crc64 } from "./crc64.ts";
import { Opcode, type RdbTarget } from "./format.ts";
import { RdbOutput } from "./output.ts";
import type { KeyHeader } from "./read-file.ts";
import type { ValueSource } from "./value.ts";
import { encodingOf, hasFieldTtls, writeValue } from "./write-value.ts";

const MAGICS: Readonly<Record<RdbTarget, string>> = { any: "REDIS0010", redis: "REDIS0012", valkey: "VALKEY080" };

/** Encodes a file. The caller takes the bytes whenever enough have accumulated. Databases may come in any order. */
export class RdbFileWriter {
  readonly #target: RdbTarget;
  readonly #out = new RdbOutput();
  readonly #crc = new Crc64();
  #database: number | undefined;

  constructor(target: RdbTarget) {
    this.#target = target;
    this.#out.bytes(latin1Bytes(MAGICS[target]));
  }

  get bufferedBytes(): number {
    return this.#out.length;
  }

  /** Returns the bytes that have been written since the last call. */
  take(): Uint8Array {
    const bytes = this.#out.copy();
    this.#out.reset();
    this.#crc.update(bytes);
    return bytes;
  }

  auxiliary(name: string, value: Uint8Array): void {
    this.#out.u8(Opcode.auxiliary);
    this.#out.string(latin1Bytes(name));
    this.#out.string(value);
  }

  library(code: Uint8Array): void {
    this.#out.u8(Opcode.library);
    this.#out.string(code);
  }

  canHold(value: ValueSource): boolean {
    return this.#target !== "any" || !hasFieldTtls(value);
  }

  /** Writes a key, and yields whenever the caller may call `take`. */
  key({ database, key, expiresAtMs }: KeyHeader, value: ValueSource): Generator<void> {
    assert(this.canHold(value), "the TTLs of fields are never dropped");
    const out = this.#out;
    if (database !== this.#database) {
      out.u8(Opcode.database);
      out.count(database);
      this.#database = database;
    }
    if (expiresAtMs !== undefined) {
      out.u8(Opcode.expiryMs);
      out.u64(expiresAtMs);
    }
    out.u8(encodingOf(value, this.#target));
    out.string(key);
    return writeValue(out, value, this.#target);
  }

  /** Returns the rest of the file, with its checksum. */
  finish(): Uint8Array[] {
    this.#out.u8(Opcode.end);
    return [this.take(), this.#crc.digest()];
  }
}
