import { RespError, type RespValue } from "@sherd/client";
import { smallValue } from "../../../core/execution/commands/index.ts";
import {
  decodeValue,
  InvalidRdb,
  isPlainPayload,
  openPayload,
  payloadTypeOf,
  type ValueVisitor,
  withoutPause,
} from "../../../core/rdb/index.ts";
import { SHORT_VALUE_BYTES_MAX, SIZE_SAMPLES } from "../limits.ts";
import type { DataRecord } from "../record.ts";
import type { Command } from "../store/replies.ts";
import { Packer } from "../values/packer.ts";
import type { ChunkedValue } from "../values/value.ts";
import type { Source } from "./source.ts";

/** The commands that tell the type of a key and its size in the server. */
export const sizeCommands = (key: Uint8Array): Command[] => [
  ["TYPE", key],
  ["MEMORY", "USAGE", key, "SAMPLES", String(SIZE_SAMPLES)],
];

const isCollection = (type: unknown): type is smallValue.CollectionName =>
  typeof type === "string" && Object.hasOwn(smallValue.COLLECTIONS, type);

/** Keys whose collections are small, and the sum of their sizes in the server. */
interface SmallKeys {
  readonly keys: readonly Uint8Array[];
  readonly bytes: number;
}

/**
 * Reads many small collections of a Redis with DUMP, in one transaction. The caller reads each key for which that does
 * not work with the commands of its type, and those report any failure. The keys of a call must be in one slot.
 */
export class DumpReader {
  readonly #source: Source;
  /** False once the server has refused DUMP. sherd has SHERD.MDUMP instead. */
  #isAvailable: boolean;

  constructor(source: Source) {
    this.#source = source;
    this.#isAvailable = source.store.topology.kind !== "sherd";
  }

  async select(candidates: readonly Uint8Array[]): Promise<SmallKeys> {
    const [first] = candidates;
    if (!this.#isAvailable || first === undefined) return { keys: [], bytes: 0 };
    const replies = await this.#source.store.pipeline(first, candidates.flatMap(sizeCommands));
    let bytes = 0;
    const keys = candidates.filter((_, at) => {
      const usage = replies[2 * at + 1];
      if (!isCollection(replies[2 * at]) || typeof usage !== "number" || usage > SHORT_VALUE_BYTES_MAX) return false;
      bytes += usage;
      return true;
    });
    return { keys, bytes };
  }

  /** Returns the records of some of the keys. */
  async read(keys: readonly Uint8Array[]): Promise<DataRecord[]> {
    const { store, hasFieldExpiry } = this.#source;
    const found = await this.#source.readAtomically(keys, (key) => [["DUMP", key]]);
    if (found instanceof RespError) this.#isAvailable = false;
    if (!Array.isArray(found)) return [];
    const records: DataRecord[] = [];
    for (const [at, { replies, exists, expiresAtMs }] of found.entries()) {
      if (replies[0] instanceof RespError) this.#isAvailable = false;
      const value = exists ? collectionOf(replies[0], hasFieldExpiry) : undefined;
      if (value !== undefined)
        records.push({ database: store.database, key: keys[at] as Uint8Array, value, expiresAtMs });
    }
    return records;
  }
}

const packer = new Packer();

function decline(): never {
  throw new InvalidRdb("the value needs the commands of its type");
}

const visitor: ValueVisitor = {
  member: (bytes) => packer.member(bytes),
  // The text of a score has no sign for zero.
  scored: (member, score) => (Object.is(score, -0) ? decline() : packer.scored(member, score)),
  field: (name, value, expiresAtMs) => packer.field(name, value, expiresAtMs),
  piece: decline,
  entry: decline,
  streamState: decline,
};

/** The key may have grown or changed its type since it was selected. */
function collectionOf(reply: RespValue | undefined, hasFieldExpiry: boolean): ChunkedValue | undefined {
  if (!(reply instanceof Uint8Array) || reply.length > 2 * SHORT_VALUE_BYTES_MAX) return undefined;
  const payload = isPlainPayload(reply, hasFieldExpiry) ? openPayload(reply) : undefined;
  if (payload === undefined) return undefined;
  try {
    const type = payloadTypeOf(payload);
    if (!isCollection(type)) return undefined;
    packer.begin(type);
    withoutPause(decodeValue(payload, visitor));
    const value = packer.end();
    return value.count > 0 ? value : undefined;
  } catch (error) {
    packer.end().dispose();
    if (error instanceof InvalidRdb) return undefined;
    throw error;
  }
}
