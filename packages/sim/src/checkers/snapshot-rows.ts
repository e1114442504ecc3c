import { createHash, type Hash } from "node:crypto";
import { assert, ByteReader, latin1 } from "sherd/core/base";
import { classOfRaw, contentOfRaw, decodeRawRow, logicalBytesOf, nameOfRaw, RowClass } from "sherd/core/storage/store";
import { lz4 } from "sherd/platform/leveldb";
import { Violation } from "../world/index.ts";

/** The positions of fields in a chunk (docs/formats/snapshot.md). */
const [FLAGS_AT, DATABASE_AT, PLAIN_BYTES_AT, BODY_AT] = [9, 10, 20, 24];

/** A body that compression would not shorten is stored as it is. */
function plainBodyOf(chunk: Uint8Array): Uint8Array {
  const [body, plainBytes] = [chunk.subarray(BODY_AT), new ByteReader(chunk, PLAIN_BYTES_AT).u32()];
  const plain = body.length === plainBytes ? body : lz4.decompress(body, plainBytes);
  assert(plain !== undefined, "a chunk that a store has just written can be read");
  return plain;
}

/** Hashes the rows of a snapshot that all replicas must agree on, and counts their logical bytes again. */
export class SnapshotRows {
  readonly #hash: Hash = createHash("sha1");
  /** The bytes by database and slot. */
  readonly #counted: Map<number, Map<number, number>> = new Map();
  readonly #sizeRows: Map<number, Uint8Array> = new Map();
  #bytes = 0;

  add(chunk: Uint8Array): void {
    if (chunk[FLAGS_AT] !== 0) return;
    const database = chunk[DATABASE_AT] as number;
    const slots = this.#counted.get(database) ?? new Map<number, number>();
    this.#counted.set(database, slots);
    for (const input = new ByteReader(plainBodyOf(chunk)); input.remaining > 0; ) {
      const [keyBytes, valueBytes] = [input.u16(), input.u32()];
      const raw = { key: input.take(keyBytes), value: input.take(valueBytes), isValid: true };
      const [name, number] = classOfRaw(raw) === RowClass.system ? latin1(nameOfRaw(raw)).split(":") : [];
      if (name === "size") this.#sizeRows.set(Number(number), contentOfRaw(raw));
      // The history of the log includes uncommitted entries, and begins where each replica was upgraded.
      else if (name !== "terms") this.#hash.update(Uint8Array.of(database)).update(raw.key).update(raw.value);
      const { slot = 0, row } = decodeRawRow(raw);
      if (row === undefined) continue;
      const bytes = logicalBytesOf(nameOfRaw(raw).length, row.payload.length);
      slots.set(slot, (slots.get(slot) ?? 0) + bytes);
      this.#bytes += bytes;
    }
  }

  digest(): number {
    return this.#hash.digest().readUInt32LE();
  }

  /** Checks the stored sizes, and the size that the replica had in memory if it knew one. */
  checkSizes(replica: string, inMemory: number | undefined): void {
    const compare = (what: string, claimed: number, actual: number): void => {
      if (claimed !== actual)
        throw new Violation("the size equals a recount", `${replica}, ${what}: ${claimed} instead of ${actual}`);
    };
    if (inMemory !== undefined) compare("in memory", inMemory, this.#bytes);
    for (const [database, row] of this.#sizeRows) {
      if (row[0] === 0) continue;
      const [stored, counted] = [new Map<number, number>(), this.#counted.get(database) ?? new Map<number, number>()];
      for (const input = new ByteReader(row.subarray(1)); input.remaining > 0; ) stored.set(input.u16(), input.u64());
      for (const slot of [...stored.keys(), ...counted.keys()])
        compare(`database ${database}, slot ${slot}`, stored.get(slot) ?? 0, counted.get(slot) ?? 0);
    }
  }
}
