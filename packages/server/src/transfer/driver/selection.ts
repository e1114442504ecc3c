import { type DataRecord, disposeValue, type KeyName, LeftOut, type LineChecks, textOf } from "../data/index.ts";
import type { KeySet, ListedKey } from "./key-set.ts";
import { PatternSet } from "./pattern-set.ts";

/** What is transferred. The default is everything but the ACL users. */
export interface Selection {
  /** Glob patterns, of which a key must match one. */
  readonly match?: readonly string[] | undefined;
  /** A key must also be one of these. */
  readonly keys?: KeySet | undefined;
  readonly database?: number | undefined;
  /** The database in which the sink gets the keys. Without `database`, they could collide there. */
  readonly intoDatabase?: number | undefined;
  readonly users?: boolean | undefined;
  /** Names the keys whose TTL has passed in the report, and says whether the sink still gets them. */
  readonly expired?: "keep" | "drop";
}

/** Whether keys are chosen by their names. */
export const namesKeys = ({ match, keys }: Selection): boolean => match !== undefined || keys !== undefined;

/** A transfer of some keys leaves the scripts and the function libraries alone. */
export const isPartial = (selection: Selection): boolean => namesKeys(selection) || selection.database !== undefined;

/** Indexes belong to database 0, whose flush drops them, so they come with all its keys. */
export const hasIndexes = (selection: Selection): boolean =>
  !namesKeys(selection) && (selection.database ?? 0) === 0 && (selection.intoDatabase ?? 0) === 0;

const EXPIRY_REASONS = { keep: "in the file, but an import skips them", drop: "not restored" } as const;

export class KeyFilter {
  matched = 0;
  selected = 0;
  readonly expired: LeftOut = new LeftOut();
  readonly #patterns: PatternSet | undefined;
  readonly #selection: Selection;
  /** Has a 1 at the position of each listed key that `matches` has accepted. */
  readonly #seen: Uint8Array;

  constructor(selection: Selection) {
    this.#selection = selection;
    this.#patterns = selection.match && new PatternSet(selection.match);
    this.#seen = new Uint8Array(selection.keys?.size ?? 0);
  }

  /** Whether the selection includes this key. */
  matches({ database, key }: KeyName): boolean {
    if (!this.#admits({ database, key })) return false;
    const positions = this.#selection.keys?.positionsOf(database, textOf(key));
    for (const position of positions ?? []) this.#seen[position] = 1;
    return positions?.length !== 0;
  }

  /** The listed keys that the other criteria admit, but that this filter has never been given. */
  *unseen(): Generator<ListedKey> {
    for (const [position, listed] of this.#selection.keys?.entries() ?? [])
      if (this.#seen[position] === 0 && this.#admits(listed))
        yield { ...listed, database: listed.database ?? this.#selection.database };
  }

  /** Returns the selected records, and disposes of the values of the others. */
  pick(records: readonly DataRecord[]): DataRecord[] {
    const nowMs = Date.now();
    const picked = keepRecords(records, (record) => this.#picks(record, nowMs));
    this.selected += picked.length;
    const { intoDatabase: database } = this.#selection;
    return database === undefined ? picked : picked.map((record) => ({ ...record, database }));
  }

  /** Returns checks that ignore what is not selected. */
  restrict(checks: LineChecks): LineChecks {
    const selection = this.#selection;
    return {
      value: (name, type) => (this.matches(name) ? checks.value(name, type) : undefined),
      code: (kind, text) => (isPartial(selection) ? undefined : checks.code(kind, text)),
      index: (args) => (hasIndexes(selection) ? checks.index(args) : undefined),
      user: (line) => (selection.users === true ? checks.user(line) : undefined),
    };
  }

  #admits({ database, key }: ListedKey): boolean {
    if (database !== undefined && database !== (this.#selection.database ?? database)) return false;
    return this.#patterns?.matches(textOf(key)) !== false;
  }

  #picks(record: DataRecord, nowMs: number): boolean {
    if (!this.matches(record)) return false;
    const [{ database, key, expiresAtMs }, { expired }] = [record, this.#selection];
    this.matched += 1;
    if (expired === undefined || expiresAtMs === undefined || expiresAtMs > nowMs) return true;
    this.expired.add({ database, key, reason: EXPIRY_REASONS[expired] });
    return expired === "keep";
  }
}

/** Like `filter`, but it disposes of the values of the records that it drops. */
const keepRecords = (records: readonly DataRecord[], keeps: (record: DataRecord) => boolean): DataRecord[] =>
  records.filter((record) => {
    const isKept = keeps(record);
    if (!isKept) disposeValue(record.value);
    return isKept;
  });
