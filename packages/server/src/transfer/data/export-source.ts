import { SherdError } from "../../core/base/index.ts";
import { ClusterSnapshot } from "./cluster-snapshot/cluster-snapshot.ts";
import type { Coverage } from "./coverage.ts";
import { describeSuspension, type Extras } from "./extras/extras.ts";
import { describeFunctions, readFunctions } from "./extras/functions.ts";
import { readScripts } from "./extras/scripts.ts";
import { readUsers } from "./extras/users.ts";
import { readIndexes, type UnreadIndexes } from "./indexes/read-indexes.ts";
import { readStore } from "./reading/read-store.ts";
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

export interface SourceOptions {
  readonly users?: boolean | undefined;
  /**
   * Makes it an error if the store provides no cluster snapshot. With `if-possible`, a store that does not support
   * snapshots at all is still accepted.
   */
  readonly requiresSnapshot?: "always" | "if-possible" | undefined;
}

export const describeSnapshot = (timeMs: number, suspended: readonly number[]): string =>
  `a snapshot of ${new Date(timeMs).toISOString()}\n${describeSuspension(suspended)}`;

export const describeNoSnapshot = (reason: string): string =>
  `not a snapshot, so different keys may be from different moments: ${reason}\n`;

export const noSnapshot = (store: Store, reason: string): SherdError =>
  new SherdError("SHERD_OPERATION_FAILED", `${store.name} cannot provide a snapshot: ${reason}`, {
    advice: "Correct that cause, and run the command again.",
  });

/** Takes a cluster snapshot. If the store provides none, the returned source scans the store's keys instead. */
export async function openSource(store: Store, { users, requiresSnapshot }: SourceOptions = {}): Promise<ExportSource> {
  const snapshot = await ClusterSnapshot.open(store);
  if (snapshot instanceof ClusterSnapshot) {
    try {
      const { extras, note, unread } = await readExtras(store, users === true);
      return {
        total: snapshot.keys || undefined,
        isSnapshot: true,
        mismatches: snapshot.mismatches,
        extras: {
          ...extras,
          indexes: snapshot.indexes,
          snapshotAtMs: snapshot.timeMs,
          level: snapshot.level,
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
  if (requiresSnapshot === "always" || (requiresSnapshot === "if-possible" && snapshot.isAvoidable))
    throw noSnapshot(store, snapshot.reason);
  const total = totalKeys(await databasesOf(store));
  const { extras, note, unread } = await readExtras(store, users === true);
  const indexes = await readIndexes(store);
  return {
    total,
    isSnapshot: false,
    extras: { ...extras, indexes: indexes.definitions },
    unread: { ...unread, indexes },
    note: describeNoSnapshot(snapshot.reason) + note,
    read: (sink) => readStore(store, sink),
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
