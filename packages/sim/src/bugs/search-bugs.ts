import { latin1, SLOT_COUNT } from "sherd/core/base";
import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { DirtySlots, LocalIndex, Marks, OldRows, ShardSearch, Task } from "sherd/core/execution/indexing";
import { DocumentSource, SEARCH, ShardStateMachine } from "sherd/core/execution/state-machine";
import { ReadServer } from "sherd/core/replication/replica";
import { DeadSet, SegmentBuilder } from "sherd/core/segments";
import type { SegmentFile } from "sherd/core/storage/store";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";
import { lateFinishes } from "./function-bugs.ts";
import { queryBugs, WRONG_RESULT } from "./query-bugs.ts";

const SLICE_DELAY_MS = 12;
const SEARCH_PAUSE_MS = 400;

/** Changes what a getter of a class returns, until the result is called. */
function changeGetter<Instance, Name extends keyof Instance>(
  { prototype }: { prototype: Instance },
  name: Name,
  change: (value: Instance[Name]) => Instance[Name],
): () => void {
  const original = Object.getOwnPropertyDescriptor(prototype, name) as TypedPropertyDescriptor<Instance[Name]>;
  Object.defineProperty(prototype, name, {
    get(this: Instance) {
      return change(original.get?.call(this) as Instance[Name]);
    },
  });
  return () => Object.defineProperty(prototype, name, original);
}

function whileChanged(restore: () => void, run: () => void): void {
  try {
    run();
  } finally {
    restore();
  }
}

const marksIgnored = patched(LocalIndex, ({ requestView }) => ({
  requestView(request) {
    whileChanged(
      changeGetter(Marks, "size", () => 0),
      () => requestView.call(this, request),
    );
  },
}));

const roundForgotten = patched(Marks, ({ beginRound }) => ({
  beginRound() {
    const marked = beginRound.call(this);
    this.endRound();
    return marked;
  },
}));

const purgeSkipped = patched(DirtySlots, ({ beginPurge }) => ({
  beginPurge() {
    beginPurge.call(this);
    return new Uint8Array(SLOT_COUNT);
  },
}));

const deferralLost = patched(DirtySlots, ({ add }) => ({
  add(range) {
    if (range.from < range.to) add.call(this, range);
  },
}));

const foreignSlotsShown = patched(DocumentSource, ({ momentAt }) => ({
  momentAt(clockMs) {
    const moment = momentAt.call(this, clockMs);
    return Object.assign(moment, { slots: { ...moment.slots, foreign: [] } });
  },
}));

/** Only searches ask for shared rows. They get the version that the index had read at the last view. */
function versionsUnchecked(): Sabotage {
  const [read, viewed] = [
    new WeakMap<DocumentSource, Map<string, number>>(),
    new WeakMap<DocumentSource, Map<string, number>>(),
  ];
  return patched(DocumentSource, ({ momentAt, rowOfType }) => ({
    momentAt(clockMs) {
      viewed.set(this, new Map(read.get(this)));
      return momentAt.call(this, clockMs);
    },
    rowOfType(slot, key, keyType, isShared) {
      const row = rowOfType.call(this, slot, key, keyType, isShared);
      if (!row) return row;
      if (isShared) return { ...row, version: viewed.get(this)?.get(latin1(key)) ?? row.version };
      read.set(this, (read.get(this) ?? new Map<string, number>()).set(latin1(key), row.version));
      return row;
    },
  }));
}

const oldRowsNotKept = patched(OldRows, () => ({ keepRow() {} }));

const oldPagesNotKept = patched(OldRows, () => ({ keepPage() {} }));

/** Two patches in one sabotage. */
const both = (one: Sabotage, other: Sabotage): Sabotage => ({
  patch() {
    const restores = [one.patch?.(), other.patch?.()];
    return () => {
      for (const restore of restores) restore?.();
    };
  },
});

/** Delays the time slices of indexes and searches. */
const delaying = (delayMs: () => number): Sabotage => ({
  node(node, { world, process }) {
    const { admission } = node;
    const enqueue = admission.enqueue.bind(admission);
    admission.enqueue = (...args) =>
      args[0] instanceof Task && delayMs() > 0
        ? world.after(delayMs(), () => process.run(() => enqueue(...args)))
        : enqueue(...args);
    return node;
  },
});

/** Each time slice of an index waits, so that writes are applied before it. */
const delayedSlices: Sabotage = delaying(() => SLICE_DELAY_MS);

/** A search pauses after it has got its view, so that its results change before it reads them. */
function slowSearches(): Sabotage {
  let isPausing = false;
  const pausing = patched(ShardSearch, ({ run }) => ({
    *run() {
      const work = run.call(this);
      try {
        for (let steps = 0; ; steps += 1) {
          const step = work.next();
          if (step.done === true) return step.value;
          yield step.value;
          if (steps !== 1 || !this.options.hasContent) continue;
          yield (resume) => {
            isPausing = true;
            resume();
            isPausing = false;
          };
        }
      } finally {
        work.return(undefined as never);
      }
    },
  }));
  return { ...pausing, ...delaying(() => (isPausing ? SEARCH_PAUSE_MS : 0)) };
}

/** A round needs many time slices to learn that a key has been deleted, as if the cache kept missing it. */
function slowDeletions(): Sabotage {
  let lookups = 0;
  const missing = patched(DocumentSource, ({ rowOfType }) => ({
    rowOfType(slot, key, keyType, isShared) {
      const row = rowOfType.call(this, slot, key, keyType, isShared);
      if (row !== null || isShared || ++lookups % 32 === 0) return row;
      Object.assign(this, { workBytes: ADMISSION_LIMITS.sliceBytes, missingRows: [] });
      return undefined;
    },
  }));
  return { ...delayedSlices, ...missing };
}

const fieldExpiriesLost = patched(SegmentBuilder, ({ endDocument }) => ({
  endDocument(row) {
    endDocument.call(this, { ...row, fieldExpiryMs: 0 });
  },
}));

const batchIgnored = patched(ReadServer, ({ serve }) => ({
  serve(reads, allowStale) {
    const searches = reads.filter(({ request }) => request.spec === SEARCH);
    const others = reads.filter((read) => !searches.includes(read));
    const restore = changeGetter(ShardStateMachine, "lockingBatch", (batch) =>
      batch?.blocksLibraries() === true ? batch : undefined,
    );
    whileChanged(restore, () => serve.call(this, searches, allowStale));
    serve.call(this, others, allowStale);
  },
}));

const withSegments = (spoil: (file: SegmentFile) => void): Sabotage => ({
  store(store) {
    const createSegment = store.indexes.createSegment.bind(store.indexes);
    store.indexes.createSegment = (done) =>
      createSegment((file) => {
        spoil(file);
        done(file);
      });
    return store;
  },
});

const bugs: readonly Omit<Bug, "profile">[] = [
  {
    name: "journal-not-stored",
    what: "a flush does not store an index's journal, so a restart forgets the keys of its tail",
    make: () => patched(Marks, () => ({ store() {} })),
    breaks: WRONG_RESULT,
  },
  {
    name: "dirty-slots-not-stored",
    what: "a flush does not store an index's dirty slots, so a restart takes an unfinished build for finished",
    make: () => ({ patch: () => changeGetter(DirtySlots, "unstored", () => []) }),
    breaks: WRONG_RESULT,
  },
  {
    name: "view-before-marks",
    what: "a search takes its view of an idle index while keys are still marked",
    make: () => marksIgnored,
    breaks: WRONG_RESULT,
  },
  {
    name: "merge-revives",
    what: "the documents that die during a merge are alive in its result",
    make: () => patched(DeadSet, () => ({ addedSince: () => [] })),
    breaks: WRONG_RESULT,
  },
  {
    name: "recreated-key-is-new",
    what: "a key that is created again during a round counts as new, so the document of that round stays alive",
    make: () => roundForgotten,
    timing: slowDeletions,
    breaks: WRONG_RESULT,
  },
  {
    name: "dirty-slots-not-purged",
    what: "a dirty slot is scanned without removing its old documents",
    make: () => purgeSkipped,
    breaks: WRONG_RESULT,
  },
  {
    name: "single-slot-stays-clean",
    what: "a slot does not become dirty when a value with pages moves in, or when the marks overflow",
    make: () => deferralLost,
    breaks: WRONG_RESULT,
  },
  {
    name: "foreign-slots-searched",
    what: "a search also finds the keys that a move is copying or has left behind",
    make: () => foreignSlotsShown,
    breaks: WRONG_RESULT,
  },
  {
    name: "result-rows-unchecked",
    what: "a search returns the fields of a row that is newer than its view",
    make: () => both(versionsUnchecked(), oldRowsNotKept),
    timing: slowSearches,
    profileChanges: { share: 0, targeted: {}, members: 0, network: "good", tinyLimits: 0 },
    breaks: WRONG_RESULT,
  },
  {
    name: "old-pages-not-kept",
    what: "a search reads the old head row of a changed document, but its current pages",
    make: () => oldPagesNotKept,
    timing: slowSearches,
    workloads: ["search-busy"],
    profileChanges: { share: 0, targeted: {}, members: 0, network: "good", tinyLimits: 0 },
    // A document that was replaced or deleted has lost its pages. One that was changed in place has other ones.
    breaks: [WRONG_RESULT, { assertion: "every referenced page exists" }],
  },
  {
    name: "expired-fields-match",
    what: "a hash matches by a field that has expired but has not been deleted yet",
    make: () => fieldExpiriesLost,
    breaks: WRONG_RESULT,
  },
  {
    name: "search-ignores-prepared",
    what: "a search does not wait for a prepared cross-shard batch, so it misses an acknowledged write",
    make: () => batchIgnored,
    timing: () => lateFinishes,
    breaks: "a search sees every acknowledged write",
  },
  {
    name: "segment-not-written",
    what: "a segment is published although its last blocks were never written",
    make: () =>
      withSegments((file) => Object.assign(file, { whenWritten: (_isLast: boolean, done: () => void) => done() })),
    breaks: "only an index on a corrupt disk is discarded",
  },
  {
    name: "segment-never-deleted",
    what: "a reference to each segment is never released",
    make: () => withSegments((file) => file.retain()),
    breaks: "an index leaves nothing behind",
  },
];

export const searchBugs: readonly Bug[] = [...bugs, ...queryBugs].map((bug) => ({
  ...bug,
  profile: "everything",
  workloads: ["search", ...(bug.workloads ?? [])],
  startsNew: true,
}));
