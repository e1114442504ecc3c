/** Tells from the nodes' reports what a cluster lacks for production. */
import prettyMs from "pretty-ms";
import type { NodeId } from "../core/base/index.ts";
import type { NodeStatus, SetupStatus } from "../core/node/index.ts";
import type { ClusterMap } from "../core/replication/cluster/index.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** A daily backup may take two hours. The alert SherdBackupOld has the same limit. */
const BACKUP_AGE_MS_MAX = 26 * HOUR_MS;
/** An archiver that runs is seconds behind. The alert SherdArchiveBehind has the same limit. */
const ARCHIVE_AGE_MS_MAX = 5 * MINUTE_MS;
/** The maximum number of nodes that a text names. */
const NAMED_MAX = 5;

/** The names of these fields are public. */
export interface SetupNote {
  readonly text: string;
  readonly advice: string;
  /** The names of the nodes that it concerns. Undefined if it concerns the cluster as a whole. */
  readonly nodes?: readonly string[];
}

export const MISSING_KINDS = ["password", "backup", "begun", "certificate"] as const;
export type MissingKind = (typeof MISSING_KINDS)[number];

export interface ProductionSummary {
  /** It is empty for a cluster on loopback. What no node reports is not listed. */
  readonly missingForProduction: readonly (SetupNote & { readonly kind: MissingKind })[];
}

type Report = Pick<NodeStatus, "setup" | "standby" | "restorableToMs">;
type NodeSetup = SetupStatus & { readonly name: string; readonly host: string };

interface Evidence {
  readonly reports: readonly Report[];
  /** The nodes that report their setup. */
  readonly nodes: readonly NodeSetup[];
}

const CHECKS: Readonly<Record<MissingKind, (evidence: Evidence) => SetupNote | undefined>> = {
  password: missingPassword,
  backup: missingBackup,
  begun: missingBegun,
  certificate: missingCertificate,
};

export function summarizeProduction(map: ClusterMap, replies: ReadonlyMap<NodeId, Report>): ProductionSummary {
  const nodes = [...map.nodes.values()].flatMap(({ id, name, addresses: { host } }) => {
    const setup = replies.get(id)?.setup;
    return setup === undefined ? [] : [{ ...setup, name, host }];
  });
  const evidence = { nodes, reports: [...replies.values()] };
  const kinds = nodes.some(({ isOnLoopback }) => isOnLoopback === false) ? MISSING_KINDS : [];
  return {
    missingForProduction: kinds.flatMap((kind) => {
      const note = CHECKS[kind](evidence);
      return note === undefined ? [] : [{ kind, ...note }];
    }),
  };
}

function passwordRemedy(nodes: readonly NodeSetup[]): { readonly who: string; readonly advice: string } {
  if (nodes.every(({ withoutPassword }) => withoutPassword.every((kind) => kind === "default")))
    return { who: "the default user", advice: "Run `ACL SETUSER default >PASSWORD`, and give clients that password." };
  return {
    who: "each user that `ACL LIST` shows with `on nopass`",
    advice: "Run `ACL SETUSER NAME >PASSWORD` for each, and give its clients that password.",
  };
}

function missingPassword({ nodes }: Evidence): SetupNote | undefined {
  const lacking = nodes.filter(({ withoutPassword }) => withoutPassword.length > 0);
  if (lacking.length === 0) return undefined;
  const { who, advice } = passwordRemedy(lacking);
  return { text: `A password for ${who}.`, advice, nodes: namesOf(lacking) };
}

/** A standby needs no backup of its own, because it is loaded from that of its source. */
function missingBackup({ nodes, reports }: Evidence): SetupNote | undefined {
  if (reports.some(({ standby }) => standby !== undefined)) return undefined;
  const ageMs = Math.min(...nodes.flatMap(({ backupAgeMs }) => backupAgeMs ?? []));
  const lagMs = Math.min(...nodes.flatMap(({ archiveAgeMs }) => archiveAgeMs ?? []));
  const advice = "Find out why the backups have stopped (docs/guide/runbook.md#a-backup-is-late).";
  if (Number.isFinite(lagMs) && lagMs > ARCHIVE_AGE_MS_MAX)
    return { text: `A recent backup: the continuous one is ${describeAge(lagMs)} behind.`, advice };
  if (ageMs <= BACKUP_AGE_MS_MAX) return undefined;
  if (Number.isFinite(ageMs)) return { text: `A recent backup: the latest is ${describeAge(ageMs)} old.`, advice };
  if (reports.some(({ restorableToMs }) => restorableToMs === 0))
    return {
      text: "A backup: the continuous one has no restorable time yet.",
      advice: "Keep `sherd backup --follow` running until it has copied all data.",
    };
  return { text: "A backup.", advice: "Run `sherd backup` daily, or with `--follow` (docs/guide/backup.md)." };
}

const describeAge = (ageMs: number): string => prettyMs(ageMs, { verbose: true, unitCount: 2, hideSeconds: true });

function missingBegun({ nodes }: Evidence): SetupNote | undefined {
  const lacking = nodes.filter(({ clusterFile }) => clusterFile === "not-begun" || clusterFile === "unreadable");
  if (lacking.length === 0) return undefined;
  const unreadable = namesOf(lacking.filter(({ clusterFile }) => clusterFile === "unreadable"));
  const repair =
    unreadable.length === 0 ? "" : ` The file of ${listed(unreadable)} is unreadable or invalid: repair it.`;
  return {
    text: `\`"begun": true\` in the cluster file of ${listed(namesOf(lacking))}.`,
    advice: `Add it, or upgrade the Helm chart. Nodes that have all lost their data then wait, instead of forming an empty cluster. No restart is needed.${repair}`,
    nodes: namesOf(lacking),
  };
}

function missingCertificate({ nodes }: Evidence): SetupNote | undefined {
  const lacking = nodes.filter(({ certificateHasHost }) => certificateHasHost === false);
  if (lacking.length === 0) return undefined;
  return {
    text: `The node's address in the certificate of ${listed(lacking.map(({ name, host }) => `${name} (${host})`))}.`,
    advice: "Issue one with that address as a further alternative name. The node reloads it by itself.",
    nodes: namesOf(lacking),
  };
}

const namesOf = (nodes: readonly NodeSetup[]): string[] => nodes.map(({ name }) => name);

const listed = (names: readonly string[]): string =>
  names.slice(0, NAMED_MAX).join(", ") + (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "");
