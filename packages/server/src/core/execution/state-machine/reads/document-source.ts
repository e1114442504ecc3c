import { LEVEL_NEWEST, SLOT_COUNT, type Slot, withDatabaseNumber } from "../../../base/index.ts";
import type { Document, HashEntry, Schema } from "../../../search/index.ts";
import { CommandAborted, idOf } from "../../../storage/btree/index.ts";
import { type Row, RowKind, type RowMetadata, type RowToFetch } from "../../../storage/store/index.ts";
import {
  type ErrorReply,
  Hash,
  ReplyError,
  StoredDocument,
  type StoredIndex,
  slotOfKey,
} from "../../commands/index.ts";
import type { StoredLibraries } from "../../scripting/index.ts";
import type { ShardState } from "../feature.ts";
import type { WriteFenceFeature } from "../features/write-fence.ts";
import type { Databases } from "../keyspace/databases.ts";
import type { LevelState } from "../level-state.ts";
import { COMMAND_LIMITS } from "../limits/command-limits.ts";
import type { SlotReport } from "../moves/format.ts";
import type { SlotOwnership } from "../moves/ownership.ts";
import type { OldPages } from "../pages/shard-pages.ts";
import { isTtl } from "../rows/placeholder-expiry.ts";

interface State extends ShardState {
  readonly level: LevelState;
  readonly databases: Databases;
  readonly libraries: StoredLibraries;
}

export const isOfType = ({ kind }: Pick<RowMetadata, "kind">, keyType: Schema["keyType"]): boolean =>
  kind === (keyType === "hash" ? RowKind.hash : RowKind.json);

// These take the row of a hash or a JSON document, as the store has it.
export const valueIdOf = ({ payload }: Row): number => idOf(payload);
export const hasPages = (row: Row): boolean => valueIdOf(row) !== 0;
export const ttlOf = ({ expiresAtMs }: Row): number => (isTtl(expiresAtMs) ? expiresAtMs : 0);

/** Says what has expired, and learns of each expiry on which a reply depends. */
export interface ExpiryRule {
  readonly cutoffMs: number;
  onExpired(expiresAtMs: number): void;
  readonly onExpiredKey: ((key: Uint8Array) => void) | undefined;
}

/** What a search needs of the shard's state at the moment that it shows. The flags mean the same as in `StateReader`. */
export interface Moment {
  readonly slots: SlotReport;
  readonly expiry: ExpiryRule;
  awaitsLogTime: boolean;
  isBlockedByLock: boolean;
}

export type ReadOutcome<Result> =
  | { readonly kind: "read"; readonly result: Result }
  | { readonly kind: "missed" }
  | { readonly kind: "failed"; readonly error: ErrorReply };

/**
 * Reads the hashes and JSON documents of a shard's database 0 for its search indexes. Unlike a command, it also sees
 * keys that are expired, locked or in foreign slots. Slots are plain hash slots. It must be used between commands.
 */
export class DocumentSource {
  /** What the last call has missed. */
  missingRows: readonly RowToFetch[] = [];
  /** The work of the last `read`. */
  workBytes = 0;
  readonly ownership: SlotOwnership;
  readonly #state: State;
  readonly #fence: Pick<WriteFenceFeature, "current">;

  constructor(state: State, fence: Pick<WriteFenceFeature, "current">) {
    this.#state = state;
    this.#fence = fence;
    this.ownership = state.ownership;
  }

  /** The array is replaced whenever the definitions change. */
  get definitions(): readonly StoredIndex[] {
    return this.#state.libraries.current.libraries.indexes;
  }

  /** The physical number of database 0. */
  get database(): number {
    return this.#state.databases.physicalNumberOf(0);
  }

  get nextVersion(): number {
    return this.#state.applied.nextVersion;
  }

  keysInSlot(slot: Slot): number {
    return this.#state.counts.keysInSlot(withDatabaseNumber(this.database, slot));
  }

  /** Follows the rules of `RowLookups.isUnexpired` and `ReadLockCheck.mustWait`. */
  momentAt(clockMs: number): Moment {
    const { applied, databases, participant } = this.#state;
    const { lockingBatch } = participant;
    const { logTimeMs } = applied;
    const isSuspended = databases.isExpirySuspended(this.database);
    const slots = this.ownership.report;
    const ownsAll = slots.owned.reduce((count, { from, to }) => count + to - from + 1, 0) === SLOT_COUNT;
    const onExpiredKey = (key: Uint8Array): void => {
      moment.isBlockedByLock ||= lockingBatch?.isLocked({ slot: slotOfKey(key), key }) === true;
    };
    const moment: Moment = {
      slots,
      awaitsLogTime: false,
      // The clients of a prepared batch may have their replies. The only shard must not show later writes without it.
      isBlockedByLock: ownsAll && lockingBatch?.changesKeys === true,
      expiry: {
        cutoffMs: isSuspended && this.#fence.current?.isStandby !== true ? 0 : Math.max(logTimeMs, clockMs),
        onExpired: (expiresAtMs) => {
          moment.awaitsLogTime ||= !isSuspended && expiresAtMs > logTimeMs;
        },
        onExpiredKey: lockingBatch === undefined || isSuspended ? undefined : onExpiredKey,
      },
    };
    return moment;
  }

  /**
   * Returns the key's row, null if it has none of this type, or undefined after a cache miss. `isShared` is as in
   * `Keyspace.get`.
   */
  rowOfType(slot: Slot, key: Uint8Array, keyType: Schema["keyType"], isShared: boolean): Row | null | undefined {
    const { keyspace, context } = this.#state;
    const storedSlot = withDatabaseNumber(this.database, slot);
    const row = keyspace.get(storedSlot, key, isShared);
    if (row !== undefined) return row !== null && isOfType(row, keyType) ? row : null;
    const kind = keyspace.kindOf(storedSlot, key);
    if (kind !== undefined && !isOfType({ kind }, keyType)) return null;
    this.workBytes = 0;
    this.missingRows = [{ slot: storedSlot, key: context.latin1(key) }];
    return undefined;
  }

  /**
   * Passes a row's value to `use`, which may be aborted by a cache miss. A hash has at least the `fields`, or all
   * without that list. Without `expiry`, it has its expired fields too. An outdated row needs its `oldPages`.
   */
  read<Result>(
    slot: Slot,
    key: Uint8Array,
    row: Row,
    fields: readonly Uint8Array[] | undefined,
    expiry: ExpiryRule | undefined,
    use: (document: Document) => Result,
    oldPages?: OldPages,
  ): ReadOutcome<Result> {
    const { context, level } = this.#state;
    const storedSlot = withDatabaseNumber(this.database, slot);
    context.setClock(0, 0);
    context.level = LEVEL_NEWEST;
    context.begin(COMMAND_LIMITS, level.current);
    context.pages.oldPages = oldPages;
    let outcome: ReadOutcome<Result> | undefined;
    try {
      const document: Document =
        row.kind === RowKind.json
          ? { type: "json", text: new StoredDocument(context, storedSlot, key, row).open() }
          : hashDocumentOf(new Hash(context, storedSlot, key, row), hasPages(row) ? fields : undefined, expiry);
      if (!context.hasCacheMiss) outcome = { kind: "read", result: use(document) };
    } catch (error) {
      if (error instanceof ReplyError) outcome = { kind: "failed", error: error.reply as ErrorReply };
      else if (!(error instanceof CommandAborted)) throw error;
    } finally {
      context.pages.oldPages = undefined;
    }
    this.workBytes = context.usedWorkBytes;
    this.missingRows = context.missingRows;
    if (context.hasCacheMiss) return { kind: "missed" };
    return outcome ?? { kind: "failed", error: context.abortError() as ErrorReply };
  }
}

function hashDocumentOf(
  hash: Hash,
  fields: readonly Uint8Array[] | undefined,
  expiry: ExpiryRule | undefined,
): Document {
  const { tree } = hash;
  const entries: HashEntry[] = [];
  const { nextExpiryMs } = hash.buffered;
  const rule = nextExpiryMs !== 0 && nextExpiryMs <= (expiry?.cutoffMs ?? 0) ? expiry : undefined;
  const isLive = (): boolean => {
    if (rule === undefined || hash.expiresAtMs === 0 || hash.expiresAtMs > rule.cutoffMs) return true;
    rule.onExpired(hash.expiresAtMs);
    return false;
  };
  const add = (): void => {
    if (isLive()) entries.push([tree.name, hash.fieldValue]);
  };
  if (fields === undefined) hash.eachField(add);
  else for (const field of fields) if (hash.seek(field)) add();
  if (rule === undefined) return { type: "hash", entries };
  rule.onExpiredKey?.(hash.key);
  let isEmpty = entries.length === 0;
  for (let exists = tree.seekAt(0); exists && isEmpty; exists = tree.next()) isEmpty = !isLive();
  return { type: "hash", entries, isEmpty };
}
