import { type DatabaseSet, hashSlotOf, type Slot } from "../../../base/index.ts";
import { blobLengthOf } from "../../../storage/btree/index.ts";
import { type Keyspace, RowKind } from "../../../storage/store/index.ts";
import { slotFor } from "../../commands/index.ts";
import type { DatabaseKeys, KeyspaceView } from "../types.ts";
import type { Databases } from "./databases.ts";
import type { KeyCounts } from "./key-counts.ts";

/** Answers questions about a shard's keys from the counters and the row cache, without a scan. */
export class ShardKeyspaceView implements KeyspaceView {
  readonly #keyspace: Keyspace;
  readonly #counts: KeyCounts;
  readonly #databases: Databases;

  constructor(keyspace: Keyspace, counts: KeyCounts, databases: Databases) {
    this.#keyspace = keyspace;
    this.#counts = counts;
    this.#databases = databases;
  }

  get keys(): number {
    return this.#counts.total;
  }

  get expiringKeys(): number {
    return this.#counts.expiring;
  }

  get hashesWithTtls(): number {
    return this.#counts.hashesWithTtls;
  }

  get suspended(): DatabaseSet {
    return this.#databases.suspended;
  }

  keysInSlot(slot: Slot): number {
    return this.#counts.keysInSlot(this.#databases.physicalSlotOf(slot));
  }

  storedKeysBySlot(database: number): Uint32Array | undefined {
    return this.#counts.storedKeysBySlot(this.#databases.physicalNumberOf(database));
  }

  slotOfKey(rank: number, database: number): Slot {
    return hashSlotOf(this.#counts.slotOfRank(this.#databases.physicalNumberOf(database), rank));
  }

  database(database: number): DatabaseKeys {
    const number = this.#databases.physicalNumberOf(database);
    return { keys: this.#counts.keysIn(number), expiring: this.#counts.expiringIn(number), number };
  }

  lengthOf(slot: Slot, key: Uint8Array): number | undefined {
    const keySlot = slotFor(this.#databases.physicalSlotOf(slot), key);
    const row = this.#keyspace.metadata(keySlot, key);
    // Unlike other values with pages, a document is read whole by the commands that change it.
    const document = row?.kind === RowKind.json ? this.#keyspace.get(keySlot, key, false) : undefined;
    if (document !== undefined && document !== null) return blobLengthOf(document.payload);
    return row === null ? 0 : row?.payload.length;
  }
}
