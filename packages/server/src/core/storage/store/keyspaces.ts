import { assert, coverageProbe, type GroupId, type PrefixId, type ReplicaId } from "../../base/index.ts";
import type { RowCodec } from "./engine-format.ts";
import type { Fetches } from "./fetches.ts";
import { freeze } from "./freeze.ts";
import type { IndexFiles } from "./indexes/index-files.ts";
import type { KeyIndexLoader } from "./key-index-loader.ts";
import type { DatabaseDependencies } from "./memory-database.ts";
import { MemoryKeyspace } from "./memory-keyspace.ts";
import { PrefixStatus } from "./prefix-records.ts";
import type { Prefixes } from "./prefixes.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import type { ReplacedRows } from "./size/replaced-rows.ts";
import { putFrozenSystemRows } from "./system-row-format.ts";
import type { Keyspace } from "./types.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface KeyspacesDependencies {
  readonly codec: RowCodec;
  readonly rows: MemoryRows;
  readonly fetches: Fetches;
  readonly keyIndexLoader: KeyIndexLoader;
  readonly writes: WriteQueue;
  readonly prefixes: Prefixes;
  readonly replacedRows: ReplacedRows;
  readonly indexFiles: IndexFiles;
}

/** The list of the node's keyspaces, one per replica. This class creates, drops and replaces them. */
export class Keyspaces {
  readonly #dependencies: KeyspacesDependencies;
  /** Each change makes a new array, so that callers can change the list while they iterate over it. */
  #all: readonly MemoryKeyspace[] = [];

  constructor(dependencies: KeyspacesDependencies) {
    this.#dependencies = dependencies;
  }

  get all(): readonly MemoryKeyspace[] {
    return this.#all;
  }

  /** Asserts that a caller's keyspace is in the list, and returns it with the type that the store uses internally. */
  require(keyspace: Keyspace): MemoryKeyspace {
    assert(
      keyspace instanceof MemoryKeyspace && this.#all.includes(keyspace),
      "the keyspace is live and belongs to this store",
    );
    return keyspace;
  }

  /**
   * Constructs a keyspace in memory, without adding it to the list. `storedPrefix` is the key prefix under which the
   * engine already has its database 0. Without `storedPrefix`, the keyspace is empty and gets a new prefix.
   */
  construct(group: GroupId, replica: ReplicaId, storedPrefix?: PrefixId): MemoryKeyspace {
    const { rows, fetches, prefixes, replacedRows } = this.#dependencies;
    const onReplaced: DatabaseDependencies["onReplaced"] = (size, keyIndex, slot, name) =>
      keyspace.size.isMaintained ? replacedRows.add(size, keyIndex, slot, name) : size.invalidate();
    const dependencies = { group, replica, rows, newPrefix: () => prefixes.allocate(), onReplaced };
    const keyspace = new MemoryKeyspace(dependencies, fetches, storedPrefix);
    return keyspace;
  }

  /** Adds a keyspace that is durable in the engine. */
  add(keyspace: MemoryKeyspace): void {
    this.#all = [...this.#all, keyspace];
  }

  /** See `Store.createKeyspace`. */
  create(
    group: GroupId,
    replica: ReplicaId,
    systemRows: ReadonlyMap<string, Uint8Array>,
    done: (keyspace: Keyspace) => void,
  ): void {
    const { codec, writes, prefixes } = this.#dependencies;
    const keyspace = this.construct(group, replica);
    for (const [name, bytes] of systemRows) keyspace.putSystem(name, bytes);
    writes.addSmall({
      fill: (batch) => {
        prefixes.putNew(batch, keyspace.databases.zero, PrefixStatus.live);
        for (const frozen of freeze(keyspace, "all")) putFrozenSystemRows(codec, batch, frozen);
      },
      written: () => {
        this.add(keyspace);
        done(keyspace);
      },
    });
  }

  /** See `Store.dropKeyspace`. */
  drop(keyspace: MemoryKeyspace, done: () => void): void {
    const { writes, prefixes } = this.#dependencies;
    this.#remove(keyspace);
    writes.addSmall({
      needsTable: true,
      fill: (batch) => prefixes.putGarbage(batch, keyspace),
      written: () => {
        prefixes.onGarbageDurable(keyspace);
        done();
      },
    });
  }

  /** Puts `received` into the list in place of `old`, once the engine has durably installed a snapshot. */
  replace(old: MemoryKeyspace, received: MemoryKeyspace): void {
    const { keyIndexLoader, prefixes } = this.#dependencies;
    coverageProbe("store: keyspace replaced by a snapshot");
    if (received.lifecycle.state === "incoming") received.lifecycle.state = "live";
    // If the node restarted during the transfer, the key index lacks the keys of the earlier chunks, so load them.
    for (const database of received.databases.all) keyIndexLoader.add(database.keyIndex);
    this.add(received);
    received.size.load();
    if (old.lifecycle.state === "dropped") return;
    this.#remove(old);
    prefixes.onGarbageDurable(old);
  }

  #remove(keyspace: MemoryKeyspace): void {
    this.#all = this.#all.filter((other) => other !== keyspace);
    keyspace.lifecycle.drop();
    for (const root of keyspace.indexRoots.slice()) this.#dependencies.indexFiles.dropRoot(keyspace, root);
  }
}
