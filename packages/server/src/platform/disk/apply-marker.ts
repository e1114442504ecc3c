import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { entryIndexOf, groupId, LSNS_PER_ENTRY, lsnAt, positionInEntry } from "../../core/base/index.ts";
import type { ApplyMarker, ApplyPosition, Env } from "../../core/env/index.ts";
import { type SystemError, writeFailed } from "./errors.ts";

const FILE = "applying";
const CHECKSUM_AT = 20;
/** If a double cannot hold the LSN, it holds that of the entry's first command, and this field has the rest. */
const POSITION_AT = 24;

/** An `ApplyMarker` in a file of the data directory (docs/formats/failed-commands.md). Errors go to `env.fatal`. */
export class FileApplyMarker implements ApplyMarker {
  readonly previous: ApplyPosition | undefined;
  readonly #path: string;
  readonly #env: Pick<Env, "fatal">;
  readonly #bytes = Buffer.alloc(POSITION_AT + 2);
  readonly #descriptor: number;
  #isClosed = false;

  constructor(directory: string, env: Pick<Env, "fatal">) {
    const bytes = this.#bytes;
    this.#path = join(directory, FILE);
    this.#env = env;
    this.#descriptor = this.#attempt(() => openSync(this.#path, constants.O_RDWR | constants.O_CREAT, 0o644));
    this.#attempt(() => readSync(this.#descriptor, bytes, 0, bytes.length, 0));
    if (bytes.readUInt32LE(CHECKSUM_AT) === this.#checksum()) {
      const stored = bytes.readDoubleLE(4);
      this.previous = {
        group: groupId(bytes.readUInt32LE(0)),
        lsn: lsnAt(entryIndexOf(stored), positionInEntry(stored) + bytes.readUInt16LE(POSITION_AT)),
        term: bytes.readDoubleLE(12),
      };
    }
    this.clear();
  }

  set({ group, lsn, term }: ApplyPosition): void {
    this.#bytes.writeUInt32LE(group, 0);
    this.#bytes.writeDoubleLE(typeof lsn === "number" ? lsn : LSNS_PER_ENTRY * entryIndexOf(lsn), 4);
    this.#bytes.writeUInt16LE(typeof lsn === "number" ? 0 : positionInEntry(lsn), POSITION_AT);
    this.#bytes.writeDoubleLE(term, 12);
    this.#bytes.writeUInt32LE(this.#checksum(), CHECKSUM_AT);
    this.#write();
  }

  clear(): void {
    this.#bytes.fill(0);
    this.#write();
  }

  /** A closing node may still apply entries. They are no longer marked. */
  close(): void {
    this.#isClosed = true;
    closeSync(this.#descriptor);
  }

  #checksum(): number {
    return crc32(this.#bytes.subarray(0, CHECKSUM_AT));
  }

  #write(): void {
    if (this.#isClosed) return;
    this.#attempt(() => writeSync(this.#descriptor, this.#bytes, 0, this.#bytes.length, 0));
  }

  #attempt(call: () => number): number {
    try {
      return call();
    } catch (error) {
      return this.#env.fatal(writeFailed(this.#path, error as SystemError));
    }
  }
}
