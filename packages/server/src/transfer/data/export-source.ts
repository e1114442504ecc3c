import { SherdError } from "../../core/base/index.ts";
import { ClusterSnapshot } from "./cluster-snapshot.ts";
import type { Coverage } from "./coverage.ts";
import { databasesOf, totalKeys } from "./databases.ts";
import { describeSuspension, type Extras } from "./extras.ts";
import { describeFunctions, readFunctions } from "./functions.ts";
import { readStore } from "./read-store.ts";
import type { Sink } from "./record.ts";
import { describeScripts, describeUsers } from "./report.ts";
import { readScripts } from "./scripts.ts";
import type { Store } from "./store.ts";
import { readUsers } from "./users.ts";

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
  /** The user may not read the scripts or the function libraries, so `extras` lacks them. */
  readonly isPartlyDenied?: boolean;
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

/** Takes a cluster snapshot. If the store provides none, the returned source scans the store's keys instead. */
export async function openSource(store: Store, { users, requiresSnapshot }: SourceOptions = {}): Promise<ExportSource> {
  const snapshot = await ClusterSnapshot.open(store);
  if (snapshot instanceof ClusterSnapshot) {
    try {
      const { extras, note, isPartlyDenied } = await readExtras(store, users === true);
      return {
        total: snapshot.keys || undefined,
        isSnapshot: true,
        mismatches: snapshot.mismatches,
        extras: {
          ...extras,
          snapshotAtMs: snapshot.timeMs,
          level: snapshot.level,
          cluster: snapshot.cluster,
          expirySuspended: snapshot.suspended,
        },
        isPartlyDenied,
        keepAlive: () => snapshot.keepAlive(),
        note: `a snapshot of ${new Date(snapshot.timeMs).toISOString()}\n${describeSuspension(snapshot.suspended)}${note}`,
        read: (sink) => snapshot.read(sink),
        close: () => snapshot.close(),
      };
    } catch (error) {
      await snapshot.close();
      throw error;
    }
  }
  if (requiresSnapshot === "always" || (requiresSnapshot === "if-possible" && snapshot.isAvoidable))
    throw new SherdError("SHERD_OPERATION_FAILED", `${store.name} cannot provide a snapshot: ${snapshot.reason}`);
  const total = totalKeys(await databasesOf(store));
  const { extras, note, isPartlyDenied } = await readExtras(store, users === true);
  return {
    total,
    isSnapshot: false,
    extras,
    isPartlyDenied,
    note: `not a snapshot, so different keys may be from different moments: ${snapshot.reason}\n${note}`,
    read: (sink) => readStore(store, sink),
    close: () => Promise.resolve(),
  };
}

async function readExtras(
  store: Store,
  withUsers: boolean,
): Promise<Required<Pick<ExportSource, "extras" | "note" | "isPartlyDenied">>> {
  const scripts = await readScripts(store);
  const functions = await readFunctions(store);
  const users = withUsers ? await readUsers(store) : [];
  return {
    extras: { scripts: scripts.texts, functions: functions.texts, users },
    note: describeScripts(scripts) + describeFunctions(functions) + describeUsers(users.length),
    isPartlyDenied: [scripts, functions].some(({ refusal }) => refusal?.startsWith("NOPERM")),
  };
}
