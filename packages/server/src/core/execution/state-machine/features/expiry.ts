import { ByteReader } from "../../../base/index.ts";
import { abortCommand, nextExpiryOf } from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import {
  deleteExpiredFields,
  EXPIRED_FIELDS,
  NEEDS_COORDINATOR,
  NO_EVENTS,
  OK,
  prefetchExpiredFields,
  runHandler,
} from "../../commands/index.ts";
import type { JobReplica, JobServices, LeaderJob, ShardFeature } from "../feature.ts";
import { type CommandState } from "../running/command-state.ts";
import { ActiveExpiry, type ExpiryState } from "./active-expiry.ts";

/**
 * The log operations that delete expired keys and hash fields. Commands decide by log time whether something has
 * expired, so these operations only reclaim space.
 *
 * An operation's slot names the physical database, as the expiry indexes do. The operations skip slots that the shard
 * does not own. They refuse locked keys, which a later sweep finds again.
 */
export function expiryFeature(state: CommandState): ShardFeature<"time" | "expireKey" | "expireFields"> {
  const { context } = state;
  return {
    operations: {
      time: () => OK,
      expireKey({ slot, args }) {
        if (state.ownership.excludes(slot)) return OK;
        if (state.participant.lockingBatch?.blocksKey(slot, args[0] as Uint8Array) === true) return NEEDS_COORDINATOR;
        const run = () => (context.deleteIfExpired(slot, args[0] as Uint8Array) ? OK : abortCommand());
        // No event rule is needed, because removing an expired row always emits `expired`.
        return context.notifier.runOperation(context, { run, events: NO_EVENTS }, slot);
      },
      expireFields({ slot, args }, version) {
        if (state.ownership.excludes(slot)) return OK;
        const [key, fieldsMax] = args as [Uint8Array, Uint8Array];
        context.version = version;
        context.locks = state.participant.lockingBatch;
        const run = () => deleteExpiredFields(context, slot, key, new ByteReader(fieldsMax).u32());
        return context.notifier.runOperation(context, { run, events: EXPIRED_FIELDS }, slot);
      },
    },
    leaderJobs: (node, replica) => expiryJobs(state, node, replica),
  };
}

/** Returns the time under which the field expiry index must list a key with this row, or 0 if it must not. */
export const fieldExpiryOf = (row: Row | null): number => (row?.kind === RowKind.hash ? nextExpiryOf(row.payload) : 0);

/** Creates the jobs that delete the keys and the hash fields that have expired by `node.clock`. */
export function expiryJobs(state: CommandState, node: JobServices, replica: JobReplica): readonly LeaderJob[] {
  const { keyspace, applied, counts, context, limits } = state;
  const expiryState: ExpiryState = {
    keyspace,
    counts,
    databases: state.databases,
    get notifier() {
      return context.notifier;
    },
    expiryOf(kind, slot, key) {
      if (state.ownership.excludes(slot) || context.isExpirySuspended(slot)) return 0;
      if (kind === "keys") return keyspace.expiryOf(slot, key);
      const row = keyspace.get(slot, key, false);
      return row === undefined ? undefined : fieldExpiryOf(row);
    },
    missingForFields(slot, key, fieldsMax, clockMs) {
      context.setClock(applied.logTimeMs, Math.max(applied.logTimeMs, clockMs));
      context.begin(limits);
      runHandler(() => prefetchExpiredFields(context, slot, key, fieldsMax), context, slot, []);
      return context.missingRows;
    },
  };
  return [new ActiveExpiry(node, replica, expiryState, "keys"), new ActiveExpiry(node, replica, expiryState, "fields")];
}
