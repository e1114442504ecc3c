import { ClusterSnapshot } from "./cluster-snapshot/cluster-snapshot.ts";
import type { Coverage } from "./coverage.ts";
import { describeSuspension, type Extras } from "./extras/extras.ts";
import { describeFunctions, readFunctions } from "./extras/functions.ts";
import { readScripts } from "./extras/scripts.ts";
import { readUsers } from "./extras/users.ts";
import { readIndexes, type UnreadIndexes } from "./indexes/read-indexes.ts";
import { readStore } from "./reading/read-store.ts";
import { type RoleOptions, RoleWatch } from "./reading/role-watch.ts";
import type { Sink } from "./record.ts";
import { describeScripts, describeUsers } from "./report.ts";
import { databasesOf, totalKeys } from "./store/databases.ts";
import type { Store } from "./store/store.ts";

export interface UnreadExtras {
  readonly indexes?: UnreadIndexes | undefined;
  /** The server's reasons if it has refused to list its scripts or its function libraries. */
  readonly scripts?: string | undefined;
  readonly functions?: string | undefined;
}

/** Everything that an export contains. The caller must call `close`. */
export interface ExportSource {
  /** The approximate number of keys, for a progress display. */
  readonly total: number | undefined;
  readonly isSnapshot: boolean;
  readonly extras: Extras;
  /** Lines for the report. */
  readonly note: string;
  /** See `ClusterSnapshot.mismatches`. */
  readonly mismatches?: readonly string[];
  readonly unread?: UnreadExtras;
  /** The caller calls this whenever it has written some bytes. */
  keepAlive?(): void;
  /** Rejects with SHERD_SNAPSHOT_LOST if the export has to start again with a new source. */
  read(sink: Sink): Promise<Coverage>;
  close(): Promise<void>;
}

export interface SourceOptions extends RoleOptions {
  readonly users?: boolean | undefined;
  /** With `false`, the keys are read one by one. Otherwise a store that provides no cluster snapshot is an error. */
  readonly snapshot?: boolean | undefined;
}

export const describeSnapshot = (timeMs: number, suspended: readonly number[]): string =>
  `a snapshot of ${new Date(timeMs).toISOString()}\n${describeSuspension(suspended)}`;

export const NO_SNAPSHOT_NOTE = "not a snapshot, so different keys may be from different moments\n";

export const openSource = (
  store: Store,
  { users = false, snapshot = true, allowReplica }: SourceOptions = {},
): Promise<ExportSource> => (snapshot ? openSnapshot(store, users) : openScan(store, users, { allowReplica }));

async function openSnapshot(store: Store, withUsers: boolean): Promise<ExportSource> {
  const snapshot = await ClusterSnapshot.open(store);
  try {
    const { extras, note, unread } = await readExtras(store, withUsers);
    return {
      total: snapshot.keys || undefined,
      isSnapshot: true,
      mismatches: snapshot.mismatches,
      extras: {
        ...extras,
        indexes: snapshot.indexes,
        snapshotAtMs: snapshot.timeMs,
        cluster: snapshot.cluster,
        expirySuspended: snapshot.suspended,
      },
      unread,
      keepAlive: () => snapshot.keepAlive(),
      note: describeSnapshot(snapshot.timeMs, snapshot.suspended) + note,
      read: (sink) => snapshot.read(sink),
      close: () => snapshot.close(),
    };
  } catch (error) {
    await snapshot.close();
    throw error;
  }
}

async function openScan(store: Store, withUsers: boolean, options: RoleOptions): Promise<ExportSource> {
  const roles = await RoleWatch.begin(store, options);
  const total = totalKeys(await databasesOf(store));
  const { extras, note, unread } = await readExtras(store, withUsers);
  const indexes = await readIndexes(store);
  return {
    total,
    isSnapshot: false,
    extras: { ...extras, indexes: indexes.definitions },
    unread: { ...unread, indexes },
    note: NO_SNAPSHOT_NOTE + note,
    async read(sink) {
      const coverage = await readStore(store, sink);
      await roles.end();
      return coverage;
    },
    close: () => Promise.resolve(),
  };
}

/** Reads all but the indexes, which a cluster snapshot may provide. */
export async function readExtras(
  store: Store,
  withUsers: boolean,
): Promise<{ readonly extras: Omit<Extras, "indexes">; readonly note: string; readonly unread: UnreadExtras }> {
  const scripts = await readScripts(store);
  const functions = await readFunctions(store);
  const users = withUsers ? await readUsers(store) : [];
  return {
    extras: { scripts: scripts.texts, functions: functions.texts, users },
    note: describeScripts(scripts) + describeFunctions(functions) + describeUsers(users.length),
    unread: { scripts: scripts.refusal, functions: functions.refusal },
  };
}
