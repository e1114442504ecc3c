/**
 * The Helm chart renders, and its pods bootstrap, change addresses, join, lose a volume and stop in turns as processes.
 * Alerts fire for its pods (needs `helm` and `promtool`).
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { type SherdProcess, sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { STOP_MS_MAX } from "../../packages/server/src/daemon/limits.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import type { ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { CHART, CLUSTER_ID, type Manifest, render, settingsOf } from "../harness/kubernetes/chart.ts";
import { Kubelet } from "../harness/kubernetes/kubelet.ts";
import { eventually } from "../harness/wait.ts";

const hasHelm = (await run("helm", ["version"])).code === 0;
const NO_HELM = "not run: helm is not on the PATH";
const SECURE = ["auth.existingSecret=password", "tls.existingSecret=certificate"];
const BACKUP = ["backup.enabled=true", "backup.existingClaim=backups"];
const ARCHIVE = ["archive.enabled=true", "archive.existingClaim=archive"];
const BUCKET = ["archive.enabled=true", "archive.url=s3://a/b", "archive.existingSecret=aws"];
const MONITOR = ["serviceMonitor.enabled=true", "serviceMonitor.credentialsSecret=prometheus"];
const MUTUAL = ["tls.requireClientCertificate=true", "tls.clientSecret=client"];
const SINGLE = ["bootstrap.nodes=1", "bootstrap.replicas=1", "bootstrap.shards=1"];
const SERVICE = "db-sherd.test.svc.cluster.local";
const DOMAIN = "db-sherd-nodes.test.svc.cluster.local";
const WAIT_MS = 120_000;

test.for([
  ["image.tag=0.10.0", "/servingz"],
  ["settings.closeWhenCutOff=true", "/servingz"],
  ["image.tag=0.5.0", "/readyz"],
  ["settings.stopWaitSeconds=0", "/readyz"],
] as const)("with %s, the chart's readiness probe is %s", async ([value, path], { skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { StatefulSet } = await render(...SECURE, value);
  expect(StatefulSet?.spec.template.spec.containers[0].readinessProbe).toMatchObject({ httpGet: { path } });
});

test.for([
  [[], 5, undefined],
  [["bootstrap.preset=redis"], 1, "redis"],
  [["bootstrap.preset=redis", "bootstrap.nodes=4", "replicaCount=4"], 2, "redis"],
  [["bootstrap.preset=redis", "bootstrap.shards=5"], 5, "redis"],
] as const)(
  "with %j, the chart's cluster has %i shards and the preset %s",
  async ([values, shards, preset], { skip }) => {
    if (!hasHelm) skip(NO_HELM);
    const { ConfigMap } = await render(...SECURE, ...values);
    const file = JSON.parse(`${ConfigMap?.data?.["cluster.json"]}`) as { shards: number; preset?: string };
    expect([file.shards, file.preset]).toEqual([shards, preset]);
  },
);

test("the chart passes Helm's linter, and rejects values that cannot work", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  for (const values of [
    ["insecure=true", "antiAffinity=preferred", ...BACKUP, ...ARCHIVE],
    [...SECURE, ...BACKUP, ...MONITOR],
    [...SECURE, ...BACKUP, ...MONITOR, ...MUTUAL, ...BUCKET],
  ]) {
    const { code, output } = await run("helm", ["lint", "--strict", CHART, ...settingsOf(values)]);
    expect(code, output).toBe(0);
  }
  const all = await render(...SECURE, ...BACKUP, ...MONITOR);
  expect(Object.keys(all).sort().join(" ")).toBe(
    "ConfigMap CronJob PodDisruptionBudget Service ServiceMonitor StatefulSet",
  );
  const { terminationGracePeriodSeconds } = (all["StatefulSet"] as Manifest).spec.template.spec;
  expect(terminationGracePeriodSeconds).toBeGreaterThan(5 + 600 + STOP_MS_MAX / 1_000);
  await expect(render()).rejects.toThrow("Set auth.existingSecret and tls.existingSecret");
  await expect(render(...SECURE, "replicaCount=2")).rejects.toThrow("at least bootstrap.nodes");
  await expect(render(...SECURE, "resources=null")).rejects.toThrow("Set resources.limits.memory");
  await expect(render(...SECURE, "backup.enabled=true")).rejects.toThrow("Set backup.existingClaim");
  await expect(render(...SECURE, "archive.enabled=true")).rejects.toThrow("Set either archive.url");
  await expect(render(...SECURE, "bootstrap.id=")).rejects.toThrow("Set bootstrap.id");
  await expect(render(...SECURE, ...MUTUAL, "tls.clients=false")).rejects.toThrow("needs tls.existingSecret");
  await expect(render(...SECURE, ...MUTUAL, ...BACKUP, "tls.clientSecret=")).rejects.toThrow("Set tls.clientSecret");
  await expect(render(...SECURE, "settings.tlsCa=/etc/sherd-tls/ca.crt")).rejects.toThrow("the probes would lack");
  await expect(render(...SECURE, "settings.respPort=6380")).rejects.toThrow("Remove settings.respPort");
  const { ConfigMap } = await render(...SECURE, "settings.consoleHosts=db.example");
  expect(ConfigMap?.data?.["sherd.yaml"]).toContain(`consoleHosts: ${SERVICE},db.example\n`);
  const { ServiceMonitor } = await render(...SECURE, ...MUTUAL, ...MONITOR);
  const tlsConfig = {
    cert: { secret: { name: "client", key: "tls.crt" } },
    keySecret: { name: "client", key: "tls.key" },
  };
  expect(ServiceMonitor?.spec).toMatchObject({ endpoints: [{ tlsConfig }] });
});

test("the nodes listen on IPv6 and IPv4", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  expect((await render(...SECURE))["ConfigMap"]?.data?.["sherd.yaml"]).toMatch(/^listen: ['"]::['"]$/m);
});

test("more pods and `bootstrap.done` restart no pod", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const [before, after] = [await render(...SECURE), await render(...SECURE, "replicaCount=9", "bootstrap.done=true")];
  expect(after["StatefulSet"]?.spec.template).toEqual(before["StatefulSet"]?.spec.template);
  const fileOf = ({ ConfigMap }: typeof before): object => JSON.parse(ConfigMap?.data?.["cluster.json"] as string);
  expect(fileOf(after)).toEqual({ ...fileOf(before), begun: true });
});

/** The pods of a release. Pod 0 has the first zone, and so on; pod 3 shares the zone of pod 0. */
async function release(values: readonly string[]) {
  const manifests = await render(...values, "settings.memoryMib=512");
  const authority = await TestAuthority.create();
  const { cert, key } = await authority.make("sherd", { hosts: [SERVICE, `*.${DOMAIN}`] });
  const client = await authority.make("client", { usage: "client" });
  const kubelet = new Kubelet(manifests["ConfigMap"] as Manifest, {
    password: { password: "a #password" },
    certificate: { "tls.crt": cert, "tls.key": key, "ca.crt": authority.text },
    client: { "tls.crt": client.cert, "tls.key": client.key },
  });
  const { spec } = (manifests["StatefulSet"] as Manifest).spec.template;
  const running = new Map<number, { readonly child: SherdProcess; readonly address: number }>();
  const podOf = (ordinal: number) => running.get(ordinal) as NonNullable<ReturnType<typeof running.get>>;
  const probe = (which: Parameters<Kubelet["probe"]>[1], ordinal: number): Promise<boolean> =>
    kubelet.probe(spec.containers[0], which, { name: `db-sherd-${ordinal}`, address: podOf(ordinal).address });
  return {
    manifests,
    kubelet,
    probe,
    child: (ordinal: number): SherdProcess => podOf(ordinal).child,
    start(ordinal: number, address: number): void {
      const name = `db-sherd-${ordinal}`;
      kubelet.publish(`${name}.${DOMAIN}`, address);
      if (ordinal === 0) kubelet.publish(SERVICE, address);
      running.set(ordinal, { child: kubelet.start(spec, { name, address, zone: `zone-${ordinal % 3}` }), address });
    },
    async ready(...ordinals: readonly number[]): Promise<void> {
      for (const ordinal of ordinals) {
        const { child } = podOf(ordinal);
        const hasEnded = async (): Promise<true | undefined> =>
          !child.running || (await probe("readinessProbe", ordinal)) || undefined;
        await eventually(`pod ${ordinal}`, WAIT_MS, hasEnded);
        expect(child.running, child.output).toBe(true);
      }
    },
    async exec(...args: readonly string[]): Promise<string> {
      const command = ["sherd", ...args];
      const child = kubelet.start(spec, { name: "exec", address: 1, command });
      expect((await child.exited).code, child.output).toBe(0);
      return child.output;
    },
    async backUp(): Promise<void> {
      const job = kubelet.start((manifests["CronJob"] as Manifest).spec.jobTemplate.spec.template.spec, {
        name: "job",
        address: 50,
      });
      expect((await job.exited).code, job.output).toBe(0);
      const directory = kubelet.volumeOf("job", "backups");
      const file = readdirSync(directory).find((name) => name.endsWith(".gz")) as string;
      expect(gunzipSync(readFileSync(join(directory, file))).toString()).toContain("user default on");
    },
  };
}

test("the archiver's pod writes an archive that restores, with a password and a client certificate", async ({
  skip,
}) => {
  if (!hasHelm) skip(NO_HELM);
  const pods = await release([...SECURE, ...MUTUAL, ...SINGLE, ...ARCHIVE]);
  pods.start(0, 10);
  await pods.ready(0);
  await pods.exec("set", "key", "value");
  const { spec } = (pods.manifests["Deployment"] as Manifest).spec.template;
  const archiver = pods.kubelet.start(spec, { name: "archiver", address: 50 });
  const output = await eventually("a restore", WAIT_MS, async () => {
    const restored = await sherd("restore", pods.kubelet.volumeOf("archiver", "archive"), "--users", "--output", "-");
    expect(restored.code, archiver.output + restored.output).toBe(0);
    return restored.output;
  });
  expect(output).toMatch(/"key":"key","value":"value".*user default on/s);
  expect(await archiver.signal("SIGTERM")).toEqual({ code: 0, signal: null });
});

test("pods bootstrap, change addresses, join, lose a volume, leave, and are backed up", { timeout: 900_000 }, async ({
  skip,
}) => {
  if (!hasHelm) skip(NO_HELM);
  const pods = await release([...SECURE, ...BACKUP]);
  const status = async (): Promise<ClusterStatus> => JSON.parse(await pods.exec("status", "--json")) as ClusterStatus;

  // A pod is alive, but not ready, without a quorum.
  pods.start(0, 10);
  await eventually("the startup probe", WAIT_MS, async () => (await pods.probe("startupProbe", 0)) || undefined);
  expect([await pods.probe("livenessProbe", 0), await pods.probe("readinessProbe", 0)]).toEqual([true, false]);
  pods.start(1, 11);
  pods.start(2, 12);
  await pods.ready(0, 1, 2);
  await pods.exec("set", "key", "value");

  // A rolling update gives every pod a new address. After a total outage, each gets the former address of another.
  for (const ordinal of [2, 1, 0]) {
    expect(await pods.child(ordinal).signal("SIGTERM")).toEqual({ code: 0, signal: null });
    pods.start(ordinal, 20 + ordinal);
    await pods.ready(ordinal);
  }
  await Promise.all([0, 1, 2].map((ordinal) => pods.child(ordinal).signal("SIGKILL")));
  for (const ordinal of [0, 1, 2]) pods.start(ordinal, 20 + ((ordinal + 1) % 3));
  await pods.ready(0, 1, 2);
  expect(await pods.exec("get", "key")).toBe("value");

  // A fourth pod joins, and takes replicas only from the pod in its zone.
  pods.start(3, 33);
  await pods.ready(3);
  await pods.exec("wait", "--ready");
  const grown = await status();
  expect(grown.nodes.map(({ zone }) => zone)).toEqual(["zone-0", "zone-1", "zone-2", "zone-0"]);
  expect(grown.nodes.map(({ replicas }) => replicas).sort((a, b) => a - b)).toEqual([3, 4, 7, 7]);

  // A pod with an empty volume is rejected until the operator replaces it, and then has a new node id.
  await pods.child(1).signal("SIGKILL");
  rmSync(pods.kubelet.volumeOf("db-sherd-1", "data"), { recursive: true });
  pods.start(1, 41);
  expect((await pods.child(1).exited).code).toBe(3);
  expect(pods.child(1).output).toContain("sherd cluster replace db-sherd-1");
  await pods.exec("cluster", "replace", "db-sherd-1");
  pods.start(1, 42);
  await pods.ready(1);
  await pods.exec("wait", "--ready");
  const idOf = ({ nodes }: ClusterStatus): string | undefined => nodes.find(({ name }) => name === "db-sherd-1")?.id;
  expect([idOf(grown), undefined]).not.toContain(idOf(await status()));

  await pods.exec("cluster", "remove", "db-sherd-3");
  expect((await pods.child(3).exited).code).toBe(3);
  await pods.exec("wait", "--ready");
  expect(await pods.exec("get", "key")).toBe("value");
  await pods.backUp();
});

test("without certificates, a pod joins because it has the cluster file", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const pods = await release(["insecure=true", ...SINGLE]);
  pods.start(0, 60);
  pods.start(1, 61);
  await pods.ready(0, 1);
  expect(await pods.exec("status")).toMatch(/db-sherd-1 +zone-1 /);
});

test("with required client certificates, the probes work, a pod joins, and the backup runs", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const pods = await release([...SECURE, ...MUTUAL, ...BACKUP, ...SINGLE]);
  pods.start(1, 71);
  expect(await pods.probe("readinessProbe", 1)).toBe(false);
  pods.start(0, 70);
  await pods.ready(0, 1);
  expect([await pods.probe("startupProbe", 1), await pods.probe("livenessProbe", 1)]).toEqual([true, true]);
  const { spec } = ((await render(...SECURE))["StatefulSet"] as Manifest).spec.template;
  const withoutCertificate = pods.kubelet.probe(spec.containers[0], "livenessProbe", {
    name: "db-sherd-0",
    address: 70,
  });
  expect(await withoutCertificate).toBe(false);
  await pods.exec("set", "key", "value");
  await pods.backUp();
});

test("a new installation refuses an old volume, and one with the old id finds its data", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const values = ["insecure=true", ...SINGLE];
  const pods = await release(values);
  pods.start(0, 80);
  await pods.ready(0);
  await pods.exec("set", "key", "value");
  await pods.child(0).signal("SIGTERM");
  const first = pods.kubelet.configMap;
  pods.kubelet.configMap = (await render(...values, `bootstrap.id=${"b".repeat(40)}`))["ConfigMap"] as Manifest;
  pods.start(0, 81);
  expect((await pods.child(0).exited).code).toBe(3);
  expect(pods.child(0).output).toMatch(new RegExp(`SHERD_DATA_OTHER_CLUSTER.*${CLUSTER_ID}`));
  pods.kubelet.configMap = first;
  pods.start(0, 82);
  await pods.ready(0);
  expect(await pods.exec("get", "key")).toBe("value");
});

test("deleted pods keep the quorum, but do not delay uninstalling", { timeout: 500_000 }, async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const pods = await release([...SECURE, ...MUTUAL]);
  const clean = { code: 0, signal: null };
  const expectTurns = async (absent: number, waiting: number): Promise<void> => {
    const child = pods.child(waiting);
    await eventually("the delay", WAIT_MS, () => child.output.includes(`waits for db-sherd-${absent}`) || undefined);
    await pods.exec("wait");
    await pods.exec("set", "key", "value");
    expect(child.running).toBe(true);
    pods.start(absent, 90 + absent);
    expect(await child.exited).toEqual(clean);
    pods.start(waiting, 90 + waiting);
    await pods.ready(0, 1, 2);
  };
  for (const ordinal of [0, 1, 2]) pods.start(ordinal, 90 + ordinal);
  await pods.ready(0, 1, 2);

  // A rollout deletes a pod while another is down.
  await pods.child(1).signal("SIGKILL");
  void pods.child(2).signal("SIGTERM");
  await expectTurns(1, 2);

  // Two pods are deleted at once.
  const first = await Promise.race(
    [1, 2].map((ordinal) =>
      pods
        .child(ordinal)
        .signal("SIGTERM")
        .then(() => ordinal),
    ),
  );
  await expectTurns(first, 3 - first);

  // Uninstalling deletes the Services too, and its signals may arrive far apart. The test's timeout is below the pods' limit.
  pods.kubelet.unpublishAll();
  expect(await pods.child(0).signal("SIGTERM")).toEqual(clean);
  const second = pods.child(1).signal("SIGTERM");
  await eventually("the delay", WAIT_MS, () => pods.child(1).output.includes("waits for db-sherd-0") || undefined);
  expect(await Promise.all([second, pods.child(2).signal("SIGTERM")])).toEqual([clean, clean]);
});

test("one alert fires for a pod that is down, for a pod that is no target, for suspended expiry and for a stopped archiver", async ({
  skip,
}) => {
  if (!hasHelm || (await run("promtool", ["--version"])).code !== 0) skip("not run: it needs helm and promtool");
  const [{ relabelings }] = ((await render(...SECURE, ...MONITOR))["ServiceMonitor"] as Manifest).spec.endpoints;
  const added = relabelings.map(({ targetLabel, replacement }) => `${targetLabel}="${replacement}"`);
  const labels = ['job="db-sherd-nodes"', ...added].join();
  const scenario = (alert: string, ...zeros: readonly string[]) => ({
    interval: "1m",
    input_series: zeros.map((series) => ({ series, values: "0+0x5" })),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: "4m",
        exp_samples: [{ labels: `{alertname="${alert}"}`, value: 1 }],
      },
    ],
  });
  const link = `sherd_peer_up{${labels},peer="db-sherd-1"}`;
  const tests = [
    scenario("SherdNodeDown", link, `up{${labels}}`, 'up{job="other"}'),
    scenario("SherdNodeMissing", link),
    ...["relayed", "unstable"].map((state) => ({
      interval: "1m",
      input_series: [{ series: `sherd_peer_${state}{${labels},peer="db-sherd-1"}`, values: "1+0x7 0+0x5" }],
      promql_expr_test: ["3m", "6m", "11m"].map((time) => ({
        expr: 'count(ALERTS{alertname="SherdLinkDegraded",alertstate="firing"})',
        eval_time: time,
        exp_samples: time === "6m" ? [{ labels: "{}", value: 1 }] : [],
      })),
    })),
    {
      interval: "1m",
      input_series: [{ series: `sherd_expiry_suspended_databases{${labels}}`, values: "16+0x65 0+0x5" }],
      promql_expr_test: ["55m", "65m", "70m"].map((time) => ({
        expr: 'count(ALERTS{alertname="SherdExpirySuspended",alertstate="firing"})',
        eval_time: time,
        exp_samples: time === "65m" ? [{ labels: "{}", value: 1 }] : [],
      })),
    },
    {
      // A standby suspends expiry all the time. Its follower stops at minute 70.
      interval: "1m",
      input_series: [
        { series: `sherd_expiry_suspended_databases{${labels}}`, values: "16+0x80" },
        { series: `sherd_standby_lag_seconds{${labels}}`, values: "2+0x69 2+60x10" },
      ],
      promql_expr_test: [70, 80].map((minute) => ({
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${minute}m`,
        exp_samples: minute === 80 ? [{ labels: '{alertname="SherdStandbyBehind"}', value: 1 }] : [],
      })),
    },
    {
      // The archiver stops at minute 20, all nodes are down from minute 41 to 46, and the archiver returns at minute 52.
      interval: "1m",
      input_series: [
        {
          series: `sherd_archive_restorable_timestamp_seconds{${labels}}`,
          values: "0+60x20 1200+0x19 stale _x5 600+0x4 3120+60x5",
        },
      ],
      promql_expr_test: [20, 30, 40, 45, 50, 55].map((minute) => ({
        expr: 'count(ALERTS{alertname="SherdArchiveBehind",alertstate="firing"})',
        eval_time: `${minute}m`,
        exp_samples: minute >= 40 && minute <= 50 ? [{ labels: "{}", value: 1 }] : [],
      })),
    },
  ];
  const file = join(newDirectory(), "alerts.json");
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [join(CHART, "../../../docs/run/prometheus/sherd.rules.yml")], tests }),
  );
  const { code, output } = await run("promtool", ["test", "rules", file]);
  expect(code, output).toBe(0);
});
