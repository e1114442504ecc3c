import { coverageProbe, databaseOf, hashSlotOf, type Slot } from "../../base/index.ts";
import { recordEvent } from "../../env/index.ts";
import { extendsSchema, formerSchemaAmong, type IndexDefinition, type Schema } from "../../search/index.ts";
import { CorruptSegment } from "../../segments/index.ts";
import { type IndexRoot, type KeyObserver, type Keyspace, NO_ROW, type Row } from "../../storage/store/index.ts";
import { bulk, err, indexCalled, NIL, noSuchIndex, type Reply } from "../commands/index.ts";
import {
  type DocumentSource,
  INDEX_STATUS_CODEC,
  type IndexState,
  type IndexStatus,
  isOfType,
} from "../state-machine/index.ts";
import type { BuildCause } from "./build-progress.ts";
import { LocalIndex } from "./local-index.ts";
import { type LoadedIndex, loadIndex, mayLackDocuments } from "./manifest.ts";
import { OldRows } from "./old-rows.ts";
import { printableName } from "./printable-name.ts";
import type { IndexingNode } from "./services.ts";
import type { SearchedShard } from "./shard-search.ts";
import { ShardSearches } from "./shard-searches.ts";
import { SharedScans } from "./shared-scans.ts";

/** An index is rebuilt after an error. After this many, each within FAILED_MS of the last, it waits for that long. */
const ERRORS_MAX = 3;
const FAILED_MS = 600_000;
/** Further unused indexes are dropped at once, because each slows the writes of its keys. */
const UNUSED_MAX = 8;

interface Errors {
  readonly count: number;
  readonly lastMs: number;
  readonly text: string;
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  if (prefix.length > key.length) return false;
  for (let at = 0; at < prefix.length; at += 1) if (key[at] !== prefix[at]) return false;
  return true;
}

/**
 * The indexes of one replica. It follows the replicated definitions, and has one `LocalIndex` for each of their schemas.
 * The state machine never reads an index, so no error here stops the shard.
 */
export class ShardIndexes implements SearchedShard, KeyObserver {
  readonly node: IndexingNode;
  readonly keyspace: Keyspace;
  readonly source: DocumentSource;
  readonly wake: () => void;
  readonly oldRows: OldRows;
  readonly scans: SharedScans = new SharedScans(this);
  readonly searches: ShardSearches = new ShardSearches(this);
  #indexes: readonly LocalIndex[] = [];
  #definitions: readonly IndexDefinition[] | undefined;
  /** The physical database that the indexes cover, or undefined if it has been cleared. */
  #database: number | undefined;
  readonly #unusedSinceMs: Map<LocalIndex, number> = new Map();
  /** For the id of each schema that is being built after FT.ALTER, the index that serves meanwhile. */
  readonly #predecessors: Map<string, LocalIndex> = new Map();
  /** The cause of the builds for further definitions. */
  #cause: BuildCause = "rebuild";
  /** The recent errors, by the id of the schema. */
  readonly #errors: Map<string, Errors> = new Map();
  #tickWaiters: (() => void)[] = [];
  #isClosed = false;

  constructor(node: IndexingNode, keyspace: Keyspace, source: DocumentSource, wake: () => void) {
    this.node = node;
    this.keyspace = keyspace;
    this.source = source;
    this.wake = wake;
    this.oldRows = new OldRows(keyspace, node.indexing);
    this.#database = source.database;
    for (const root of node.store.indexes.rootsOf(keyspace).slice())
      if (!this.#load(root)) node.store.indexes.dropRoot(keyspace, root);
    // An index without a definition has been loaded only if FT.ALTER may have replaced it.
    const undefinedOnes = this.#indexes.filter(
      (index) => !source.definitions.some(({ schema }) => schema.id === index.schema.id),
    );
    for (const { schema } of source.definitions)
      for (const index of undefinedOnes) this.#offerPredecessor(schema, index);
    this.sync();
  }

  /** Returns false if the stored index is outdated or unusable. */
  #load(root: IndexRoot): boolean {
    try {
      const stored = root.takeStored();
      const loaded = stored && loadIndex(this, stored);
      if (loaded === undefined) return false;
      const schemas = this.source.definitions.map(({ schema }) => schema);
      const schema = schemas.find(({ id }) => id === loaded.schemaId) ?? formerSchemaAmong(schemas, loaded.schemaId);
      if (schema === undefined || this.#indexOf(schema) !== undefined || mayLackDocuments(loaded, schema)) return false;
      this.#open(schema, root, loaded);
      return true;
    } catch (error) {
      this.node.exceptions.contain(error, "read", "indexing", this.keyspace.group);
      return false;
    }
  }

  /** Tries again after an error, until the index counts as failed. */
  #create(schema: Schema, cause: BuildCause): void {
    const { indexes } = this.node.store;
    while (this.#indexOf(schema) === undefined && !this.#hasFailed(schema)) {
      const root = indexes.createRoot(this.keyspace);
      try {
        this.#open(schema, root, cause);
      } catch (error) {
        indexes.dropRoot(this.keyspace, root);
        this.#recordError(schema, error);
      }
    }
  }

  /** Runs a step of each index outside its tasks, where an exception would end the node. */
  #forEach(step: (index: LocalIndex) => void): void {
    for (const index of this.#indexes) {
      try {
        if (!index.isStopped) step(index);
      } catch (error) {
        this.#onError(index, error);
      }
    }
  }

  #indexOf({ id }: Schema): LocalIndex | undefined {
    return this.#indexes.find(({ schema }) => schema.id === id);
  }

  #open(schema: Schema, root: IndexRoot, origin: LoadedIndex | BuildCause): void {
    if (typeof origin !== "string") coverageProbe("index: loaded from disk");
    const index: LocalIndex = new LocalIndex(this, schema, root, origin, (error) => this.#onError(index, error));
    this.#indexes = [...this.#indexes, index];
    this.keyspace.keyObserver = this;
  }

  #drop(index: LocalIndex): void {
    this.#indexes = this.#indexes.filter((other) => other !== index);
    this.#unusedSinceMs.delete(index);
    for (const [id, old] of this.#predecessors) if (old === index) this.#predecessors.delete(id);
    if (this.#indexes.length === 0) this.keyspace.keyObserver = undefined;
    index.drop();
    this.wake();
  }

  /** Follows the definitions and the database. Call this after applying entries, before anything else runs. */
  sync(): void {
    const { definitions, database, ownership } = this.source;
    this.oldRows.settle();
    if (this.#isClosed) return;
    if (database !== this.#database) for (const index of this.#indexes) this.#drop(index);
    if (definitions !== this.#definitions || database !== this.#database) this.#follow(definitions, database);
    this.#cause = ownership.report.owned.length > 0 ? "definition" : "move";
  }

  #follow(definitions: readonly IndexDefinition[], database: number): void {
    const before = new Map(this.#definitions?.map(({ name, schema }) => [name, schema]));
    this.#definitions = definitions;
    this.#database = database;
    // A new index must not report the failures of a dropped one, whose documents may have been repaired since.
    for (const index of this.#unusedSinceMs.keys()) if (index.hasFailures) this.#drop(index);
    for (const { name, schema } of definitions) {
      const old = before.get(name);
      const isNew = old === undefined || (old.id !== schema.id && !extendsSchema(schema, old));
      const former = old && this.#indexOf(old);
      if (old !== undefined)
        for (const index of [this.#predecessors.get(old.id), former]) this.#offerPredecessor(schema, index);
      // A definition that is altered during its first build is still new.
      const isFirst = isNew || (former?.progress.cause === "definition" && !this.#predecessors.has(schema.id));
      this.#create(schema, isFirst || this.#cause === "move" ? this.#cause : "rebuild");
    }
    const used = new Set(definitions.map(({ schema }) => schema.id));
    for (const id of this.#errors.keys()) if (!used.has(id)) this.#errors.delete(id);
    for (const id of this.#predecessors.keys()) if (!used.has(id)) this.#predecessors.delete(id);
    this.#findUnused();
  }

  /** The index becomes the schema's predecessor if it has been complete, and has the most of its fields. */
  #offerPredecessor(schema: Schema, index: LocalIndex | undefined): void {
    if (index === undefined || index.progress.cause !== undefined || !extendsSchema(schema, index.schema)) return;
    const other = this.#predecessors.get(schema.id);
    if (other === undefined || extendsSchema(index.schema, other.schema)) this.#predecessors.set(schema.id, index);
  }

  /** An index is in use while it has a definition, or while its successor has never been complete. */
  #findUnused(): void {
    const used = new Set(this.#definitions?.map(({ schema }) => schema.id));
    const byId = new Map(this.#indexes.map((index) => [index.schema.id, index]));
    for (const [id, old] of this.#predecessors) {
      if (byId.get(id)?.progress.cause === undefined) this.#predecessors.delete(id);
      else used.add(old.schema.id);
    }
    for (const index of this.#indexes) {
      if (used.has(index.schema.id)) this.#unusedSinceMs.delete(index);
      else if (!this.#unusedSinceMs.has(index)) this.#unusedSinceMs.set(index, this.node.env.monotonicMs());
    }
    for (const index of [...this.#unusedSinceMs.keys()].slice(0, -UNUSED_MAX)) this.#drop(index);
  }

  predecessorOf(index: LocalIndex): LocalIndex | undefined {
    return this.#predecessors.size > 0 && index.isBuilding ? this.#predecessors.get(index.schema.id) : undefined;
  }

  // --- KeyObserver

  changed(slot: Slot, key: Uint8Array, row: Row | null | undefined): void {
    if (databaseOf(slot) !== this.#database) return;
    let existed: boolean | undefined;
    for (const index of this.#indexes) {
      for (const prefix of index.prefixes) {
        if (!startsWith(key, prefix)) continue;
        existed ??= this.keyspace.expiryOf(slot, key) !== NO_ROW;
        index.mark(hashSlotOf(slot), key, existed);
        if (existed ? row === null : row) this.#countKey(index, slot, key, row);
        break;
      }
    }
    if (existed === true) this.oldRows.keepRow(slot, key);
  }

  /** Counts a key that is created with `row`, or deleted. A key that is not in memory may have had the index's type. */
  #countKey({ progress, schema }: LocalIndex, slot: Slot, key: Uint8Array, row: Row | null | undefined): void {
    const kind = row ? row.kind : this.keyspace.kindOf(slot, key);
    if (kind === undefined || isOfType({ kind }, schema.keyType)) progress.addedKeys += row ? 1 : -1;
  }

  pageChanged(slot: Slot, name: Uint8Array): void {
    if (databaseOf(slot) === this.#database) this.oldRows.keepPage(slot, name);
  }

  cleared(database: number | undefined): void {
    if (database === undefined || database === this.#database) this.#database = undefined;
  }

  // --- The replica's side

  /** Leaders propose nothing while an index is behind. Reads go on. */
  get slowsWrites(): boolean {
    for (const index of this.#indexes) if (index.slowsWrites) return true;
    return false;
  }

  get holdsApplying(): boolean {
    for (const index of this.#indexes) if (index.holdsApplying) return true;
    return false;
  }

  tick(nowMs: number): void {
    if (this.#predecessors.size > 0) this.#findUnused();
    for (const [index, sinceMs] of this.#unusedSinceMs)
      if (nowMs - sinceMs >= this.node.indexing.limits.unusedMs || index.isBuilding) this.#drop(index);
    for (const [id, { lastMs }] of this.#errors) {
      if (nowMs - lastMs < FAILED_MS) continue;
      this.#errors.delete(id);
      this.#reopen();
    }
    if (this.#indexes.length > 0) this.#forEach((index) => index.tick(nowMs));
    this.scans.tick();
    this.searches.tick(nowMs);
    if (this.#tickWaiters.length > 0) for (const resume of this.#tickWaiters.splice(0)) resume();
  }

  nextTick(resume: () => void): void {
    this.#tickWaiters.push(resume);
  }

  onFreeze(): void {
    this.#forEach((index) => index.onFreeze());
  }

  /** Deletes the indexes, because the replica's state is replaced or discarded, or the replica has failed. */
  close(): void {
    this.#isClosed = true;
    for (const index of this.#indexes) this.#drop(index);
    this.searches.close();
  }

  // --- Errors and the status

  #onError(index: LocalIndex, error: unknown): void {
    this.#recordError(index.schema, error);
    this.#drop(index);
    this.#reopen();
  }

  #recordError({ id }: Schema, error: unknown): void {
    const { env, exceptions } = this.node;
    const { group } = this.keyspace;
    const isCorrupt = error instanceof CorruptSegment;
    const text = isCorrupt
      ? `its data is corrupt: ${error.message}`
      : exceptions.contain(error, "read", "indexing", group).text;
    const count = (this.#errors.get(id)?.count ?? 0) + 1;
    this.#errors.set(id, { count, lastMs: env.monotonicMs(), text });
    coverageProbe("index: discarded after an error");
    this.node.indexing.discards += 1;
    const definitions = this.source.definitions.filter(({ schema }) => schema.id === id);
    const names = definitions.map(({ name }) => printableName(name)).join(", ");
    const [kind, next] =
      count < ERRORS_MAX
        ? (["index-discarded", "now"] as const)
        : (["index-failed", `in ${FAILED_MS / 60_000} minutes`] as const);
    recordEvent(env, { kind, group, text: `An index was discarded, and is rebuilt ${next}: ${names}`, error: text });
  }

  #reopen(): void {
    if (!this.#isClosed) this.#follow(this.source.definitions, this.source.database);
  }

  #hasFailed({ id }: Schema): boolean {
    return (this.#errors.get(id)?.count ?? 0) >= ERRORS_MAX;
  }

  indexNamed(name: string): LocalIndex | Reply {
    const schema = indexCalled(this.source.definitions, name)?.schema;
    if (schema === undefined) return noSuchIndex(name);
    const advice = `It is rebuilt within ${FAILED_MS / 60_000} minutes, or when the node restarts`;
    return (
      this.#indexOf(schema) ??
      err(
        `the index has failed on the leader of shard ${this.keyspace.group}. ${advice}. The cause: ${this.#errors.get(schema.id)?.text}`,
      )
    );
  }

  #statusOf({ name, schema }: IndexDefinition): IndexStatus {
    const sizes = { documents: 0, bytes: 0, segments: 0, failures: 0, lastFailedKey: "", lastFailure: "" };
    const error = this.#errors.get(schema.id)?.text ?? "the replica has stopped";
    const index = this.#indexOf(schema);
    if (index === undefined) return { name, isBuilding: false, indexedShare: 0, ...sizes, error };
    const old = this.predecessorOf(index);
    return { ...index.statusAs(name), ...(old && { documents: old.statusAs(name).documents }) };
  }

  /** The reply to INDEX_STATUS. */
  statusReply(name: string): Reply {
    const definition = this.source.definitions.find((one) => one.name === name);
    if (definition === undefined) return NIL;
    const own = this.#indexOf(definition.schema);
    const index = own && (this.predecessorOf(own) ?? own);
    const counts = index && {
      expectedDocuments: index.expectedDocuments,
      isFirstBuild: index.progress.cause === "definition",
    };
    return bulk(INDEX_STATUS_CODEC.encode({ ...this.#statusOf(definition), ...counts }));
  }

  /** The state of each defined index on this replica. */
  get statuses(): IndexStatus[] {
    return this.source.definitions.map((definition) => this.#statusOf(definition));
  }

  /** True if every search could be answered now, or after the marked keys have been read. */
  get isReady(): boolean {
    return (this.state ?? "ready") === "ready";
  }

  /** A shard without slots has no searches, and gets no changes of the definitions. */
  get #isSearched(): boolean {
    return this.source.definitions.length > 0 && this.source.ownership.report.owned.length > 0;
  }

  /** The worst state among the indexes, or undefined if there are none. It is cheap enough for every tick. */
  get state(): IndexState | undefined {
    if (!this.#isSearched) return undefined;
    for (const { count } of this.#errors.values()) if (count >= ERRORS_MAX) return "failed";
    if (!this.#indexes.some((index) => index.isBuilding && !this.#unusedSinceMs.has(index))) return "ready";
    return this.node.isDiskNearlyFull() ? "blocked" : "building";
  }

  /** Like `state`, but a build counts only if a move may have caused it. */
  get stateForMoves(): IndexState {
    const { state = "ready" } = this;
    const isForMove = (index: LocalIndex): boolean =>
      index.isBuilding && (index.progress.cause ?? "move") === "move" && !this.#unusedSinceMs.has(index);
    return state === "building" && !this.#indexes.some(isForMove) ? "ready" : state;
  }

  /** The index of each name, which is undefined if it has failed. */
  get defined(): { readonly name: string; readonly index: LocalIndex | undefined }[] {
    if (!this.#isSearched) return [];
    const byId = new Map(this.#indexes.map((index) => [index.schema.id, index]));
    return this.source.definitions.map(({ name, schema }) => ({ name, index: byId.get(schema.id) }));
  }
}
