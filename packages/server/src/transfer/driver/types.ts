import type { Progress } from "../../terminal/progress.ts";
import type {
  ExportHandlers,
  Extras,
  LeftOut,
  LineChecks,
  Origin,
  Sink,
  StoredFunctions,
  StoredIndexes,
  StoredScripts,
  UnreadExtras,
  Written,
} from "../data/index.ts";
import type { KeyList } from "./key-list.ts";
import type { ListedKey } from "./key-set.ts";

/** Receives what the user is told while a command runs. Each text consists of whole lines. */
export interface Monitor {
  readonly notify: (text: string) => void;
  readonly warn: (text: string) => void;
  readonly startProgress: (label: string, total: number | undefined) => Progress;
}

export interface TransferSource {
  /** The approximate number of keys. */
  readonly total?: number | undefined;
  /** What is known before the keys are read. The rest goes to `takeExtras`. */
  readonly extras?: Partial<Extras>;
  read(handlers: ExportHandlers & Sink): Promise<SourceSummary>;
}

export interface SourceSummary {
  /** The keys that the source lacks, of which it can name only the first. */
  readonly leftOut?: LeftOut;
  readonly warnings?: readonly string[];
  readonly unread?: UnreadExtras | undefined;
  /** See `ClusterSnapshot.mismatches`. */
  readonly mismatches?: readonly string[] | undefined;
  /** Set if the origin is known only at the end. */
  readonly origin?: Origin;
  /** Lines that describe the source. */
  readonly note?: string;
}

/**
 * Opens the target, calls `fill` once, and finishes the target. `fill` returns the keys that the source lacks. The lists
 * in `extras` grow until it returns. `checks` sees the selected lines of a regular file before its keys are read.
 */
export type TransferSink = (
  fill: (sink: Sink, checks?: LineChecks) => Promise<LeftOut>,
  extras: Extras,
) => Promise<SinkSummary>;

export interface SinkSummary {
  readonly written: Written;
  readonly scripts: StoredScripts;
  readonly functions: StoredFunctions;
  readonly indexes: StoredIndexes;
  /** It is no failure if the target refuses an index. */
  readonly mayOmitIndexes?: boolean | undefined;
  /** The same keys as `written.differing`, if they count as a failure. */
  readonly conflicts?: KeyList | undefined;
  /** The target may keep its own versions of keys, function libraries and indexes. */
  readonly acceptsExisting?: boolean;
  /** See `WrittenExport`. */
  readonly divertedTo?: string;
  readonly earlierKeptAs?: string;
}

/** A way in which the target lacks something that the source has. The names appear in the output of `--json`. */
export type Problem =
  | "keys-left-out"
  | "keys-differ"
  | "functions-differ"
  | "functions-refused"
  | "indexes-differ"
  | "indexes-refused"
  /** The source has not listed its indexes, or has some that this kind of transfer cannot carry. */
  | "indexes-left-out"
  | "scripts-refused"
  /** The replicas of the source have differed, and no operator has acknowledged that, so values may be wrong. */
  | "replica-mismatch"
  /** The source's user may not read the scripts or the function libraries. */
  | "source-denied";

export interface TransferReport extends SinkSummary {
  readonly problems: readonly Problem[];
  readonly origin: Origin;
  readonly note: string;
  /** The keys of the selected database and patterns, and those of them that the sink has received. */
  readonly matched: number;
  readonly selected: number;
  /** The keys of `Selection.keys` that the source lacks. It can be iterated once. */
  readonly unseen: Iterable<ListedKey>;
  /** See `Selection.expired`. */
  readonly expired: LeftOut;
  /** See `SourceSummary.leftOut`. */
  readonly missing: LeftOut;
  readonly unread: UnreadExtras;
  /** The number of the source's indexes that the selection excludes. */
  readonly unselectedIndexes: number;
  readonly users: { readonly found: number; readonly stored: number };
}
