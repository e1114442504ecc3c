import { coverageProbe, type Slot } from "../../base/index.ts";
import type { Database, KeyCursor, KeyRange, ScannedKey, ScannedKeys } from "../../storage/store/index.ts";
import { PrefixSet } from "./prefix-set.ts";
import type { IndexedShard } from "./services.ts";

/** The engine serves no other read during a step. */
const STEP_VALUE_BYTES: number = 2 * 1024 * 1024;
/** A slot with this share of a step's keys gets a step of its own, which reads only the keys with the prefix. */
const LARGE_SLOT_SHARE: number = 1 / 8;

export interface ScanRequest {
  /** Identifies the build, which has one request at a time. */
  readonly build: object;
  readonly database: Database;
  readonly after: KeyCursor;
  readonly toSlot: Slot;
  readonly prefixes: readonly string[];
  /** `keys` has those with the prefixes from `after` up to `end`, at one moment after the request. It may have any others. */
  done(keys: readonly ScannedKey[], end: KeyCursor): void;
}

export interface ScannedShard extends IndexedShard {
  readonly scans: Pick<SharedScans, "request" | "withdraw">;
}

/** A cursor without a key is at the start of its slot. */
export function compareCursors(one: KeyCursor, other: KeyCursor): number {
  if (one.slot !== other.slot || one.key === other.key) return one.slot - other.slot;
  return one.key === undefined || (other.key !== undefined && one.key < other.key) ? -1 : 1;
}

const endOf = (slot: number): KeyCursor => ({ slot: (slot + 1) as Slot, key: undefined });

/**
 * Runs the scans of one replica's builds, one step at a time. A step serves all builds whose cursors it passes. Every
 * second step is for the build that is furthest behind, so builds that begin together soon share all their steps.
 */
export class SharedScans {
  readonly #shard: Pick<IndexedShard, "node" | "source">;
  readonly #waiting: Set<ScanRequest> = new Set();
  /** The builds of the last step that have not asked again. The next step waits for them, until a tick. */
  readonly #expected: Set<object> = new Set();
  #isReading = false;
  #steps = 0;

  constructor(shard: Pick<IndexedShard, "node" | "source">) {
    this.#shard = shard;
  }

  request(request: ScanRequest): void {
    this.#waiting.add(request);
    this.#expected.delete(request.build);
    this.#start();
  }

  withdraw(request: ScanRequest): void {
    this.#waiting.delete(request);
  }

  tick(): void {
    if (this.#expected.size === 0) return;
    this.#expected.clear();
    this.#start();
  }

  #start(): void {
    if (this.#isReading || this.#expected.size > 0 || this.#waiting.size === 0) return;
    const waiting = [...this.#waiting];
    this.#steps += 1;
    const isBehind = (one: ScanRequest, other: ScanRequest): boolean => compareCursors(one.after, other.after) < 0;
    const first =
      this.#steps % 2 === 0 ? waiting[0] : waiting.reduce((one, other) => (isBehind(other, one) ? other : one));
    const { database, after } = first as ScanRequest;
    const { toSlot, keyPrefix } = this.#boundsOf(first as ScanRequest);
    const joins = (other: ScanRequest): boolean =>
      other.database === database && compareCursors(other.after, after) >= 0 && other.after.slot <= toSlot;
    const members = keyPrefix === undefined ? waiting.filter(joins) : [first as ScanRequest];
    if (members.length > 1) coverageProbe("index: builds share a scan");
    const range: KeyRange = {
      after,
      toSlot,
      keysMax: this.#shard.node.indexing.limits.scanKeys,
      withExpiries: true,
      withRows: true,
      valueBytesMax: STEP_VALUE_BYTES,
      accepts: new PrefixSet(members.flatMap(({ prefixes }) => prefixes)).covers,
      ...(keyPrefix !== undefined && { keyPrefix }),
    };
    this.#isReading = true;
    this.#shard.node.store.scanKeys(database, range, (scanned) => {
      // A dropped keyspace has no result, and its indexes are closed.
      if (scanned !== undefined) this.#deliver(members, scanned, toSlot);
    });
  }

  /** The step ends after the slots that have about a step's keys, so that it looks at few of the unflushed rows. */
  #boundsOf({ after, toSlot, prefixes }: ScanRequest): { toSlot: Slot; keyPrefix?: string } {
    const { source, node } = this.#shard;
    const { scanKeys } = node.indexing.limits;
    const keyPrefix = new PrefixSet(prefixes).common;
    let keys = source.keysInSlot(after.slot);
    if (keyPrefix !== "" && keys >= scanKeys * LARGE_SLOT_SHARE) return { toSlot: after.slot, keyPrefix };
    let slot: number = after.slot;
    for (; slot < toSlot; slot += 1) {
      keys += source.keysInSlot((slot + 1) as Slot);
      if (keys > scanKeys) break;
    }
    return { toSlot: slot as Slot };
  }

  #deliver(members: readonly ScanRequest[], { keys, complete, upTo }: ScannedKeys, toSlot: Slot): void {
    const end = complete ? endOf(toSlot) : upTo;
    this.#isReading = false;
    for (const request of members) {
      if (compareCursors(request.after, end) >= 0 || !this.#waiting.delete(request)) continue;
      this.#expected.add(request.build);
      request.done(keys, end.slot > request.toSlot ? endOf(request.toSlot) : end);
    }
    this.#start();
  }
}
