/**
 * How a node is set up for production. Every user who may run INFO sees this, so it names no user and no file. The names
 * of these fields are public.
 */
export interface SetupStatus {
  /** Only nodes of 0.10.0 and older can be open by accident. Their command line requires this field. */
  readonly isOpen: false;
  /** All nodes' advertised hosts resolve to loopback addresses on this node. Undefined until they have been resolved. */
  readonly isOnLoopback?: boolean | undefined;
  /** The kinds of users that can run commands without a password. */
  readonly withoutPassword: readonly ("default" | "other")[];
  /** The settings of the cluster that this node overrides. Nodes of 0.10.0 need this field to summarize the reports. */
  readonly ownSettings: readonly ("respPortMode" | "closeWhenCutOff")[];
  /** Whether the cluster file prevents a second bootstrap. Undefined unless the node has a file that an operator keeps. */
  readonly clusterFile?: "begun" | "not-begun" | "unreadable" | undefined;
  /** Whether the certificate of the client ports is valid for the advertised host. Undefined without TLS. */
  readonly certificateHasHost?: boolean | undefined;
  /** The age of the latest backup, dated or continuous, by this node's clock. Undefined if there is none. */
  readonly backupAgeMs?: number | undefined;
  /** The age of the newest restorable time of the continuous backup. Undefined if there is none. */
  readonly archiveAgeMs?: number | undefined;
}
