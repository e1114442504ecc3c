import { latin1, type Slot } from "sherd/core/base";
import { observing, type Reply } from "sherd/core/execution/commands";
import { BatchRows } from "sherd/core/execution/cross-shard";
import {
  DecisionFeature,
  LockingBatch,
  NO_PIPELINE,
  ParticipantFeature,
  RowLookups,
  ShardKeyHistory,
} from "sherd/core/execution/state-machine";
import { ClusterSnapshotPins } from "sherd/core/replication/replica";
import type { RowMetadata } from "sherd/core/storage/store";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** Replaces methods of a production class. `change` gets an object with the original methods. */
export const patched = <Instance extends object>(
  { prototype }: { readonly prototype: Instance },
  change: (original: Instance) => Partial<Instance> & ThisType<Instance>,
): Sabotage => ({
  patch() {
    const original = Object.getOwnPropertyDescriptors(prototype);
    Object.assign(prototype, change(Object.create(null, original) as Instance));
    return () => {
      // An override of an inherited method would otherwise stay for all later runs.
      for (const name of Object.keys(prototype)) Reflect.deleteProperty(prototype, name);
      Object.defineProperties(prototype, original);
    };
  },
});

/** Gives a row that the batch has written the version that its key had before. */
function withOldVersion<Row extends RowMetadata>(
  rows: BatchRows,
  slot: Slot,
  key: Uint8Array,
  row: Row | null | undefined,
): typeof row {
  const version = rows.used.find((entry) => entry.slot === slot && latin1(entry.key) === latin1(key))?.version;
  return row && version ? { ...row, version } : row;
}

const pipelineIdsDropped: Sabotage = {
  node: (node) =>
    replaceMethods(node, {
      execute: (request) => node.execute(Object.assign(request, { pipelineId: NO_PIPELINE })),
    }),
};

/**
 * Answers the second round of an atomic read with the reply of the first. Both rounds have the same arguments. Every
 * other part is delayed, as a slow link would delay it, so that more transactions fall between the parts.
 */
function confirmationsIgnored(): Sabotage {
  const observed = new WeakMap<readonly Uint8Array[], Reply>();
  let parts = 0;
  return {
    node: (node, { world, process }) =>
      replaceMethods(node, {
        execute(request) {
          const { spec, args } = request;
          if (spec !== observing.values && spec !== observing.confirm) return node.execute(request);
          const complete = (reply: Reply): void => {
            if (spec === observing.values) observed.set(args, reply);
            request.complete(observed.get(args) ?? reply);
          };
          parts += 1;
          world.after(100 * (parts % 2), () => process.run(() => node.execute({ ...request, complete })));
        },
      }),
  };
}

/** The time after which the late flush begins, as if a long one had been running. */
const FLUSH_DELAY_MS = 150;

/** The replica goes on applying entries until the flush that captures its rows begins. */
function pinnedLate(): Sabotage {
  return {
    ...patched(ClusterSnapshotPins, ({ follow }) => ({
      follow(step, stateMachine) {
        follow.call(this, step, stateMachine);
        this.awaitsFlush = false;
      },
    })),
    store: (store, { world, process }) =>
      replaceMethods(store, {
        pinRows: (keyspace, done) =>
          world.after(FLUSH_DELAY_MS, () =>
            process.run(() => store.keyspaces.includes(keyspace) && store.pinRows(keyspace, done)),
          ),
      }),
  };
}

const MIXED = { profile: "transactions", workloads: ["transactions"], commandNames: ["set"], startsNew: true } as const;

export const crossShardBugs: readonly Bug[] = [
  {
    name: "export-pins-late",
    what: "a replica goes on applying entries before the flush for a cluster snapshot has begun",
    make: pinnedLate,
    ...MIXED,
    breaks: ["a snapshot is one moment of the whole cluster", "the comparison finds equal replicas"],
  },
  {
    name: "coordinator-reuses-ids",
    what: "a commit record does not store the counter of value ids, so the next coordinator gives values the pages of others",
    make: () =>
      patched(DecisionFeature, ({ decide }) => ({
        decide(decision) {
          return decide.call(this, { ...decision, nextValueId: this.nextValueId });
        },
      })),
    profile: "transactions",
    workloads: ["transactions"],
    commandNames: ["rpush", "copy"],
    profileChanges: { faults: ["transfer leader"], share: 1, network: "good", everyMs: [50, 200], targeted: {} },
    startsNew: true,
    breaks: "every page belongs to exactly one value",
  },
  {
    name: "absent-key-unwatched",
    what: "a leader does not notice that a watched key was created, so EXEC commits if the key has been deleted again",
    make: () => patched(ShardKeyHistory, () => ({ stored: () => undefined })),
    profile: "fault-free",
    workloads: ["silent-changes"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "EXEC aborts if a watched key has changed",
  },
  {
    name: "batch-skips-client-session",
    what: "a prepare does not check clients' sessions, so a retry through the coordinator runs again",
    make: () => patched(ParticipantFeature, () => ({ answeredWrites: () => [] })),
    ...MIXED,
    breaks: "strict serializability",
  },
  {
    name: "speculative-run-escalates",
    what: "a run that has missed rows refers its script to the coordinator, so the replicas' caches decide",
    make: () =>
      patched(RowLookups, ({ escalate }) => ({
        escalate(reply) {
          this.missingRows.length = 0;
          return escalate.call(this, reply);
        },
      })),
    ...MIXED,
    profileChanges: { store: { cacheBytesMax: 1_024, flushAgeMs: 200 } },
    breaks: "replicas apply entries identically",
  },
  {
    name: "prepare-skips-validation",
    what: "a shard votes yes although a key has changed since it was fetched",
    make: () =>
      patched(ParticipantFeature, ({ areUnchanged }) => ({
        areUnchanged(reads) {
          return areUnchanged.call(this, reads) === undefined ? undefined : true;
        },
      })),
    ...MIXED,
    breaks: "strict serializability",
  },
  {
    name: "locks-in-memory",
    what: "locks and prepared changes are not stored, so a restart or a snapshot loses them",
    make: () => patched(ParticipantFeature, () => ({ save: () => undefined })),
    ...MIXED,
    breaks: "replicas apply entries identically",
  },
  {
    name: "successor-aborts-commit",
    what: "a new coordinator aborts its predecessor's last batch even if that has a commit record",
    make: () =>
      patched(ParticipantFeature, ({ finish }) => ({
        finish({ upTo, committed }, version) {
          return finish.call(this, { upTo, committed: upTo.counter === 0 ? upTo : committed }, version);
        },
      })),
    ...MIXED,
    breaks: ["strict serializability", "the applied index is atomic with its data"],
  },
  {
    name: "batch-skips-node-session",
    what: "the coordinator runs a forwarded write again although a commit record has stored its reply",
    make: () =>
      patched(DecisionFeature, ({ replyWithoutRunning, decide }) => ({
        replyWithoutRunning(sessionHeader, pending) {
          const reply = replyWithoutRunning.call(this, sessionHeader, pending);
          return reply?.type === "error" ? reply : undefined;
        },
        decide(decision) {
          const isNew = (sessionHeader: Parameters<typeof replyWithoutRunning>[0]): boolean =>
            (replyWithoutRunning.call(this, sessionHeader, 0)?.type ?? "error") === "error";
          return decide.call(this, {
            ...decision,
            replies: decision.replies.filter(({ sessionHeader }) => isNew(sessionHeader)),
          });
        },
      })),
    ...MIXED,
    profileChanges: { faults: ["answers lost"], share: 1, network: "good", everyMs: [50, 200], targeted: {} },
    breaks: "strict serializability",
  },
  {
    name: "watch-misses-batch",
    what: "WATCH does not notice a write by an earlier request of the same batch",
    make: () =>
      patched(BatchRows, ({ get, metadata }) => ({
        get(slot, key) {
          return withOldVersion(this, slot, key, get.call(this, slot, key));
        },
        metadata(slot, key) {
          return withOldVersion(this, slot, key, metadata.call(this, slot, key));
        },
      })),
    ...MIXED,
    breaks: ["the bank's total never changes", "a snapshot is one moment of the whole cluster"],
  },
  {
    name: "finish-has-limit",
    what: "a limit ends a shard's part of a committed batch after two rows",
    make: () =>
      patched(LockingBatch, ({ prepare }) => ({
        prepare({ changes, ...rest }, bytes) {
          prepare.call(this, { ...rest, changes: { ...changes, rows: changes.rows.slice(0, 2) } }, bytes);
        },
      })),
    ...MIXED,
    breaks: "the bank's total never changes",
  },
  {
    name: "escalated-write-overtaken",
    what: "writes have no pipeline id, so a pipelined write overtakes one that was escalated to the coordinator",
    make: () => pipelineIdsDropped,
    ...MIXED,
    breaks: "strict serializability",
  },
  {
    name: "prepare-keeps-log-time",
    what: "a prepare does not raise the shard's log time, so a key that the batch has seen expired comes back",
    make: () => patched(ParticipantFeature, () => ({ endEntry: () => undefined })),
    ...MIXED,
    breaks: "an expired key never reappears",
  },
  {
    name: "read-not-confirmed",
    what: "an MGET over several shards ignores its second round, so it mixes two states",
    make: () => confirmationsIgnored(),
    ...MIXED,
    breaks: "the bank's total never changes",
  },
  {
    name: "read-ignores-prepared",
    what: "a read does not wait for a prepared batch, so it misses an acknowledged write",
    make: () =>
      patched(LockingBatch, ({ lockOf }) => ({
        lockOf(slot, key) {
          return lockOf.call(this, slot, key) && "read";
        },
      })),
    ...MIXED,
    breaks: "strict serializability",
  },
];
