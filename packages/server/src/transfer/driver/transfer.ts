import { setImmediate } from "node:timers/promises";
import type { Progress } from "../../terminal/progress.ts";
import {
  type DataRecord,
  type Extras,
  type IndexEntry,
  LeftOut,
  type LineChecks,
  NO_INDEXES,
  type Sink,
  type UnreadExtras,
  warningsOfIndexes,
} from "../data/index.ts";
import { hasIndexes, isPartial, KeyFilter, type Selection } from "./selection.ts";
import type {
  Monitor,
  Problem,
  SinkSummary,
  SourceSummary,
  TransferReport,
  TransferSink,
  TransferSource,
} from "./types.ts";

export interface TransferOptions {
  readonly monitor: Monitor;
  /** Progress is shown only with a label. */
  readonly label?: string;
  readonly signal?: AbortSignal;
}

/** Gives the selected part of the source to the sink, and resolves when the sink has stored it. */
export async function transfer(
  source: TransferSource,
  selection: Selection,
  sink: TransferSink,
  { monitor, label, signal }: TransferOptions,
): Promise<TransferReport> {
  const filter = new KeyFilter(selection);
  const [scripts, functions, users]: [Uint8Array[], Uint8Array[], string[]] = [[], [], []];
  const indexes: IndexEntry[] = [];
  let [done, foundUsers, foundIndexes] = [0, 0, 0];
  const addExtras = (more: Partial<Extras>): void => {
    foundUsers += more.users?.length ?? 0;
    if (selection.users === true) for (const user of more.users ?? []) users.push(user);
    foundIndexes += more.indexes?.length ?? 0;
    if (hasIndexes(selection)) for (const index of more.indexes ?? []) indexes.push(index);
    if (isPartial(selection)) return;
    for (const text of more.scripts ?? []) scripts.push(text);
    for (const text of more.functions ?? []) functions.push(text);
  };
  let progress: Progress | undefined;
  const startProgress = (total: number | undefined): void => {
    progress?.stop();
    if (label !== undefined) progress = monitor.startProgress(label, total);
  };
  let summary: SourceSummary = {};
  const fill = async (target: Sink, checks?: LineChecks): Promise<LeftOut> => {
    startProgress(source.total);
    summary = await source
      .read({
        onChecked: startProgress,
        checks: checks && filter.restrict(checks),
        async take(records) {
          signal?.throwIfAborted();
          await target.take(selection.match === undefined ? filter.pick(records) : await pickInTurns(filter, records));
          done += records.length;
          progress?.update(done);
        },
        leaveOut: (key) => target.leaveOut(key),
        takeExtras: async (more) => addExtras(more),
      })
      .finally(() => progress?.stop());
    for (const warning of summary.warnings ?? []) monitor.warn(`warning: ${warning}\n`);
    return summary.leftOut ?? new LeftOut();
  };

  addExtras(source.extras ?? {});
  const stored = await sink(fill, { ...source.extras, scripts, functions, indexes, users });
  const { leftOut: missing = new LeftOut(), unread = {}, note = "", mismatches = [] } = summary;
  if (mismatches.length > 0) monitor.warn(describeMismatches(mismatches));
  const warnings = warningsOfIndexes(stored.indexes, unread.indexes ?? NO_INDEXES);
  if (warnings !== "") monitor.warn(warnings);
  const { snapshotAtMs, cluster, expirySuspended } = summary.origin ?? source.extras ?? {};
  return {
    ...stored,
    problems: problemsOf(stored, missing, unread, mismatches),
    origin: { snapshotAtMs, cluster, expirySuspended },
    note,
    matched: filter.matched,
    selected: filter.selected,
    unseen: filter.unseen(),
    expired: filter.expired,
    missing,
    unread,
    unselectedIndexes: foundIndexes - indexes.length,
    users: { found: foundUsers, stored: users.length },
  };
}

/** Many patterns without a literal prefix take long for each key. Meanwhile, replies and signals must be handled. */
const PICKED_AT_ONCE_MAX = 64;
const TURN_MS_MAX = 20;

async function pickInTurns(filter: KeyFilter, records: readonly DataRecord[]): Promise<DataRecord[]> {
  const picked: DataRecord[] = [];
  for (let at = 0, startedMs = performance.now(); at < records.length; at += PICKED_AT_ONCE_MAX) {
    picked.push(...filter.pick(records.slice(at, at + PICKED_AT_ONCE_MAX)));
    if (performance.now() - startedMs < TURN_MS_MAX) continue;
    await setImmediate();
    startedMs = performance.now();
  }
  return picked;
}

const describeMismatches = (mismatches: readonly string[]): string =>
  [...new Set(mismatches)].map((mismatch) => `error: this data may have wrong values: ${mismatch}.\n`).join("") +
  "See `sherd cluster verify --list`, and follow docs/run/verify.md#a-mismatch. The command fails until you have run `sherd cluster verify --acknowledge`.\n";

function problemsOf(
  stored: SinkSummary,
  missing: LeftOut,
  unread: UnreadExtras,
  mismatches: readonly string[],
): Problem[] {
  const { written, scripts, functions, indexes, acceptsExisting, mayOmitIndexes = false } = stored;
  const { leftOut, refusal: unlisted } = unread.indexes ?? NO_INDEXES;
  const isRefused = indexes.refused.length > 0;
  const found: Record<Problem, boolean> = {
    "keys-left-out": !written.leftOut.isEmpty || !missing.isEmpty,
    "keys-differ": acceptsExisting !== true && written.differing.count > 0,
    "functions-differ": acceptsExisting !== true && (functions.differing?.length ?? 0) > 0,
    "functions-refused": functions.refusal !== undefined,
    "indexes-differ": acceptsExisting !== true && indexes.differing.length > 0,
    "indexes-refused": isRefused && !mayOmitIndexes,
    "indexes-left-out": leftOut.length > 0 || unlisted !== undefined || (isRefused && mayOmitIndexes),
    "scripts-refused": scripts.refusal !== undefined,
    "replica-mismatch": mismatches.length > 0,
    "source-denied": [unread.scripts, unread.functions].some((refusal) => refusal?.startsWith("NOPERM")),
  };
  return (Object.keys(found) as Problem[]).filter((problem) => found[problem]);
}
