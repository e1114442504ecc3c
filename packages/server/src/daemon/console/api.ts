/** The JSON that the console's routes return. The page imports these types. They are not a public interface. */
import type { MemberAction, Reports, Topic } from "../../core/service/console/index.ts";
import type { ClusterEvents } from "../../core/service/event-log/index.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";

export type { LoadSample, MemberAction, Reports, Sample, Topic } from "../../core/service/console/index.ts";
export type { GroupSummary, NodeSummary } from "../../status/status-summary.ts";

/** A subcommand of CLUSTER for which the page has a button. */
export type ClusterAction = `${MemberAction}-node` | "reshard" | "rebalance" | "cancel-reshard";

/** The route `session`. */
export interface Session {
  /** The user's name, decoded as latin1. */
  readonly user: string;
  /** The node that serves the page. */
  readonly node: string;
  readonly version: string;
  /** The reason for each topic that the user may not see, and for `commands` if the user may send none. */
  readonly refusals: Partial<Record<Topic | "commands" | "events", string>>;
  /** The actions that the user may take. */
  readonly actions: readonly ClusterAction[];
  readonly eventKinds: readonly string[];
}

/** Something that is wrong or in progress. */
export interface Finding {
  readonly severity: "critical" | "warning" | "notice";
  readonly text: string;
  readonly advice: string | undefined;
}

export interface NodeDetails {
  readonly version: string;
  readonly uptimeMs: number;
  readonly clients: number;
  readonly cpuPercent: number | undefined;
  readonly residentBytes: number | undefined;
  readonly diskFreeBytes: number | undefined;
}

/** The route `status`. */
export interface ClusterView extends ClusterStatus {
  readonly nowMs: number;
  /** The most severe finding comes first. */
  readonly findings: readonly Finding[];
  /** The number of keys in each database. */
  readonly databases: readonly number[];
  /** The number of keys in each shard whose leader has replied. */
  readonly keys: Readonly<Record<number, number>>;
  /** By node id, for the nodes that have replied. */
  readonly details: Readonly<Record<string, NodeDetails>>;
  readonly lastBackupAtMs: number | undefined;
}

/** The routes of the other topics. */
export interface CollectedReports<T extends Topic> {
  readonly nowMs: number;
  readonly reports: readonly { readonly node: string; readonly report: Reports[T] }[];
  /** The names of the nodes whose reports are missing. */
  readonly missing: readonly string[];
}

/** The route `permissions`. */
export interface Permissions {
  /** The commands for changing a key that the user may run. */
  readonly commands: readonly string[];
}

/** The route `plan`. */
export interface PlanCheck {
  /** The reason why the cluster would refuse the action. */
  readonly obstacle: string | undefined;
}

/** The route `events`. */
export interface EventsView extends ClusterEvents {
  /** The nodes also have older events. */
  readonly hasMore: boolean;
}
