import { Glob } from "../../core/base/index.ts";
import { type DataRecord, disposeValue, type KeyName, LeftOut, type LineChecks } from "../data/index.ts";

/** What is transferred. The default is everything but the ACL users. */
export interface Selection {
  /** Glob patterns, of which a key must match one. */
  readonly match?: readonly string[] | undefined;
  readonly database?: number | undefined;
  readonly users?: boolean | undefined;
  /** Names the keys whose TTL has passed in the report, and says whether the sink still gets them. */
  readonly expired?: "keep" | "drop";
}

/** A transfer of some keys leaves the scripts and the function libraries alone. */
export const isPartial = ({ match, database }: Selection): boolean => match !== undefined || database !== undefined;

/** Indexes belong to database 0, whose flush drops them, so they come with all its keys. */
export const hasIndexes = ({ match, database = 0 }: Selection): boolean => match === undefined && database === 0;

const EXPIRY_REASONS = { keep: "in the file, but an import skips them", drop: "not restored" } as const;

export class KeyFilter {
  matched = 0;
  selected = 0;
  readonly expired: LeftOut = new LeftOut();
  readonly #patterns: readonly Glob[] | undefined;
  readonly #selection: Selection;

  constructor(selection: Selection) {
    this.#selection = selection;
    this.#patterns = selection.match?.map((pattern) => new Glob(Buffer.from(pattern).toString("latin1")));
  }

  /** Returns the selected records, and disposes of the values of the others. */
  pick(records: readonly DataRecord[]): DataRecord[] {
    const nowMs = Date.now();
    const picked = keepRecords(records, (record) => this.#picks(record, nowMs));
    this.selected += picked.length;
    return picked;
  }

  /** Returns checks that ignore what is not selected. */
  restrict(checks: LineChecks): LineChecks {
    const selection = this.#selection;
    return {
      value: (name, type) => (this.#matches(name) ? checks.value(name, type) : undefined),
      code: (kind, text) => (isPartial(selection) ? undefined : checks.code(kind, text)),
      index: (args) => (hasIndexes(selection) ? checks.index(args) : undefined),
      user: (line) => (selection.users === true ? checks.user(line) : undefined),
    };
  }

  #matches({ database, key }: KeyName): boolean {
    if (database !== (this.#selection.database ?? database)) return false;
    return this.#patterns?.some((pattern) => pattern.matches(Buffer.from(key).toString("latin1"))) !== false;
  }

  #picks(record: DataRecord, nowMs: number): boolean {
    if (!this.#matches(record)) return false;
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
