/** No cluster silences or causes an alert of another one that the same Prometheus scrapes (needs `promtool`). */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";

const RULES = fileURLToPath(new URL("../../docs/run/prometheus/sherd.rules.yml", import.meta.url));
const hasPromtool = (await run("promtool", ["--version"])).code === 0;

interface Rule {
  readonly alert?: string;
}
const rules = (parse(readFileSync(RULES, "utf8")) as { groups: { rules: Rule[] }[] }).groups.flatMap((of) => of.rules);

/** Maps a series to a constant, to values in promtool's notation, or to null if it is absent. */
type Series = Readonly<Record<string, number | string | null>>;

const MINUTES = 4;
const GROWING = `0+100x${MINUTES}`;
const LEADER = 'sherd_raft_role{shard="1",role="leader"}';
const LINK = 'sherd_peer_up{peer="b"}';
const EXPIRY = 'sherd_tls_certificate_expiry_timestamp_seconds{ports="clients"}';
const WAITING = 'sherd_archivers{state="waiting"}';
const SYNCS = (le: string): string => `sherd_log_sync_duration_seconds_bucket{le="${le}"}`;

/** The series of a healthy cluster's node `a`. Its node `b` leads the shard 2. */
const HEALTHY: Series = {
  [LEADER]: 1,
  [LINK]: 1,
  [EXPIRY]: 1e9,
  [SYNCS("0.1")]: `0+100000x${MINUTES}`,
  [SYNCS("1")]: `0+100000x${MINUTES}`,
  [SYNCS("+Inf")]: `0+100000x${MINUTES}`,
  'sherd_tls_first_to_expire_info{ports="clients",subject="s",file="f"}': 1,
  'sherd_max_data_size_bytes{policy="noeviction"}': 100,
  sherd_data_size_bytes: 1,
  sherd_last_backup_age_seconds: 60,
  sherd_archive_restorable_timestamp_seconds: `0+60x${MINUTES}`,
  // The only archiver has waited after a crash.
  [WAITING]: "0 1 0 0 0",
  sherd_standby_lag_seconds: 1,
  sherd_replica_mismatches: 0,
  sherd_replica_check_age_seconds: 60,
  // This is below the limit, unless the failures of two clusters are added.
  'sherd_access_denied_total{reason="auth"}': `0+15x${MINUTES}`,
  // A follower may hold locks for long.
  'sherd_batch_locks_held_seconds{shard="2"}': 60,
  'sherd_raft_role{shard="2",role="leader"}': 0,
};
const LINK_BACK = 'sherd_peer_up{peer="a"}';
const HEALTHY_B: Series = { [LINK_BACK]: 1, 'sherd_raft_role{shard="2",role="leader"}': 1 };
const B_GONE: Series = {
  up: null,
  sherd_info: null,
  [LINK_BACK]: null,
  'sherd_raft_role{shard="2",role="leader"}': null,
};
const A_ALONE: Series = {
  [LINK]: 0,
  'sherd_raft_role{shard="2",role="leader"}': 1,
  'sherd_batch_locks_held_seconds{shard="2"}': 0,
};

/** For each alert, the changes to the nodes `a` and `b` that cause it and no other. */
const FAULTS: Readonly<Record<string, readonly [a: Series, b?: Series]>> = {
  SherdShardWithoutLeader: [{ [LEADER]: 0 }],
  SherdRequestsStalled: [{ 'sherd_shard_stalled{shard="1"}': 1 }],
  SherdQuorumInOnePlace: [{ 'sherd_shard_at_risk{shard="1",domain="zone",cause="placement"}': 1 }],
  SherdRedundancyLost: [{ 'sherd_shard_at_risk{shard="1",domain="node",cause="outage"}': 1 }],
  SherdReplicaStopped: [{ sherd_raft_stopped: 1 }],
  SherdHistorySplit: [{ sherd_replica_diverged: 1 }],
  SherdCommandFails: [{ sherd_replica_failed_command: 1 }],
  SherdReplicaDamaged: [{ sherd_replica_damaged: 1 }],
  SherdDiskDamages: [{ sherd_damaged_replicas_cleared_total: GROWING }],
  SherdDiskStuck: [{ sherd_disk_stuck: 1 }],
  SherdDiskSlow: [{ sherd_disk_slow: 1 }],
  SherdNetworkUnstable: [{ sherd_network_unstable: 1 }],
  SherdDiskFull: [{ sherd_disk_full: 1 }],
  SherdDiskFillsUp: [{ sherd_disk_free_bytes: 1 }],
  SherdDataFull: [{ sherd_data_full: 1 }],
  SherdDataFillsUp: [{ sherd_data_size_bytes: 95 }],
  SherdNodeDown: [A_ALONE, { ...B_GONE, up: "1 0 0 0 0", sherd_info: "1 stale", [LINK_BACK]: "1 stale" }],
  SherdNodeMissing: [A_ALONE, B_GONE],
  SherdNodeNotReady: [{ sherd_ready: 0 }],
  SherdReplicaBehind: [{ sherd_raft_behind_entries: 9 }],
  SherdCopyRestarted: [{ sherd_copy_restarts_total: 1 }],
  SherdCopyImpossible: [{ sherd_copy_impossible: 1 }],
  SherdCopySlowsWrites: [{ sherd_copy_slows_writes: 1 }],
  SherdNodesNotConnected: [{ [LINK]: 0 }],
  SherdLinkDegraded: [{ sherd_peer_relayed: 1 }],
  SherdBatchStuck: [{ 'sherd_raft_role{shard="2",role="leader"}': 1 }],
  SherdIndexFailed: [{ 'sherd_index_failed_replicas{index="i"}': 1 }],
  SherdSearchesFail: [{ 'sherd_indexes_ready{shard="1"}': 0 }],
  SherdExpirySuspended: [{ sherd_expiry_suspended_databases: 1, sherd_standby_lag_seconds: null }],
  SherdBackupOld: [{ sherd_last_backup_age_seconds: 1e6 }],
  SherdBackupMissing: [{ sherd_last_backup_age_seconds: null }],
  SherdArchiveBehind: [{ sherd_archive_restorable_timestamp_seconds: -1000 }],
  SherdArchiverAlone: [{ [WAITING]: "1 0 0 0 0" }],
  SherdStandbyBehind: [{ sherd_standby_lag_seconds: 600 }],
  SherdReplicaMismatch: [{ sherd_replica_mismatches: 1 }],
  SherdReplicaCheckOld: [{ sherd_replica_check_age_seconds: 1e6 }],
  SherdReplicaCheckMissing: [{ sherd_replica_check_age_seconds: null }],
  SherdClockOff: [{ sherd_clock_offset_seconds: -5 }],
  SherdTimeUnknown: [{ sherd_time_known: 0 }],
  SherdLogTimeAhead: [{ sherd_log_time_ahead_seconds: 9 }],
  SherdLogSlow: [{ [SYNCS("0.1")]: 0, [SYNCS("1")]: GROWING, [SYNCS("+Inf")]: GROWING }],
  SherdConnectionsRefused: [{ sherd_connections_rejected_total: GROWING }],
  SherdLoginsFail: [{}, { 'sherd_access_denied_total{reason="auth"}': `0+15x${MINUTES}` }],
  SherdCertificateExpires: [{ [EXPIRY]: 1000 }],
  SherdCertificateUnusable: [{ sherd_tls_files_unusable: 1 }],
  SherdProxyNotReady: [{ sherd_proxy_ready: 0 }],
  SherdProxyOutcomeUnknown: [{ sherd_proxy_indeterminate_total: GROWING }],
  SherdProxyClientsTimeOut: [{ sherd_proxy_abandoned_wait_seconds_total: GROWING }],
  SherdProxyAtLimit: [{ sherd_proxy_evicted_clients_total: GROWING }],
};

interface Cluster {
  /** The expected label `sherd_cluster`. */
  readonly name: string;
  readonly labels: string;
  /** The prefix of its addresses. */
  readonly network: string;
  /** The ids that its nodes report. */
  readonly ids: readonly [a: string, b: string];
}

const [ONE, TWO] = ["1".repeat(40), "2".repeat(40)];
const inJob = (name: string, network: string, ...ids: Cluster["ids"]): Cluster => ({
  name,
  labels: 'job="sherd"',
  network,
  ids,
});
const copy = (name: string, labels: string): Cluster => ({ name, labels, network: "10.0", ids: [ONE, ONE] });

/** In each pair, the nodes have the same names. */
const PAIRS: Readonly<Record<string, readonly [Cluster, Cluster]>> = {
  "one job": [inJob("sherd/11111111", "10.1", ONE, ONE), inJob("sherd/22222222", "10.2", TWO, TWO)],
  "two namespaces with the same id": [
    copy("prod/db/11111111", 'job="db",app="sherd",namespace="prod"'),
    copy("staging/db/11111111", 'job="db",app="sherd",namespace="staging"'),
  ],
  "two Kubernetes clusters with the same id and addresses": [
    copy("east/prod/db/11111111", 'job="db",app="sherd",namespace="prod",cluster="east"'),
    copy("west/prod/db/11111111", 'job="db",app="sherd",namespace="prod",cluster="west"'),
  ],
};

function seriesOf({ labels, network, ids }: Cluster, [a, b]: readonly [Series?, Series?] = []) {
  const nodes = [
    { ...HEALTHY, ...a },
    { ...HEALTHY_B, ...b },
  ];
  return nodes.flatMap((own, at) =>
    Object.entries<Series[string]>({ up: 1, sherd_info: 1, ...own }).flatMap(([series, value]) => {
      if (value === null) return [];
      const [name, given] = series.split(/[{}]/);
      const info = name === "sherd_info" && `node="${"ab"[at]}",cluster_id="${ids[at]}"`;
      const all = [labels, `instance="${network}.0.${at}"`, given, info].filter(Boolean).join();
      return { series: `${name}{${all}}`, values: typeof value === "number" ? `${value}+0x${MINUTES}` : value };
    }),
  );
}

/** Expects exactly these alerts. Each is expected once, with the labels of its cluster or of one of its nodes. */
function expectation(alerts: readonly (readonly [string, Cluster])[]) {
  const count = (expr: string, value: number) => ({
    expr: `count(${expr}) or vector(0)`,
    eval_time: `${MINUTES}m`,
    exp_samples: [{ labels: "{}", value }],
  });
  const own = alerts.map(([alert, { name, labels, network }]) => {
    const of = `alertname="${alert}",${labels.replace(',app="sherd"', "")}`;
    return count(`ALERTS{${of},sherd_cluster="${name}"} or ALERTS{${of},sherd_cluster="",instance=~"${network}.*"}`, 1);
  });
  return [count("ALERTS", alerts.length), ...own];
}

test("every alert has a fault that causes it", () => {
  expect(Object.keys(FAULTS)).toEqual(rules.flatMap(({ alert }) => alert ?? []));
});

test.for(Object.entries(PAIRS))("clusters in %s have their own alerts", async ([, [sick, other]], { skip }) => {
  if (!hasPromtool) skip("not run: promtool is not on the PATH");
  const tests = Object.entries(FAULTS).map(([alert, fault]) => ({
    name: alert,
    interval: "1m",
    input_series: [...seriesOf(sick, fault), ...seriesOf(other)],
    promql_expr_test: expectation([[alert, sick]]),
  }));
  tests.push({
    name: "a node that is down hides no missing node of another cluster",
    interval: "1m",
    input_series: [...seriesOf(sick, FAULTS["SherdNodeMissing"]), ...seriesOf(other, FAULTS["SherdNodeDown"])],
    promql_expr_test: expectation([
      ["SherdNodeMissing", sick],
      ["SherdNodeDown", other],
    ]),
  });
  const file = join(newDirectory(), "alerts.json");
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
  const { code, output } = await run("promtool", ["test", "rules", file]);
  expect(code, output).toBe(0);
});
