/** The Helm chart renders and checks its values, its Jobs' scripts work, and alerts fire (needs `helm` and `promtool`). */
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SHERD_CLI } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { mapEventsOf } from "../../packages/server/src/core/node/cluster-map/map-events.ts";
import type { ClusterMap } from "../../packages/server/src/core/replication/cluster/index.ts";
import { STOP_MS_MAX } from "../../packages/server/src/daemon/limits.ts";
import { clusterIdOf } from "../../packages/server/src/planning/cluster-file.ts";
import { presetVariantsOf } from "../../packages/server/src/planning/preset.ts";
import { TestCluster } from "../harness/cluster.ts";
import { chartDeployment } from "../harness/deployments.ts";
import { newDirectory } from "../harness/directory.ts";
import { type Run, run } from "../harness/external-programs.ts";
import { CHART, CLUSTER_ID, type Manifest, render, renderAll, settingsOf } from "../harness/kubernetes/chart.ts";
import { JobPod } from "../harness/kubernetes/scripts.ts";

const hasHelm = (await run("helm", ["version"])).code === 0;
const NO_HELM = "not run: helm is not on the PATH";
const SECURE = ["auth.existingSecret=password", "tls.existingSecret=certificate"];
const BACKUP = ["backup.enabled=true", "backup.existingClaim=backups"];
const ARCHIVE = ["archive.enabled=true", "archive.existingClaim=archive"];
const BUCKET = ["archive.enabled=true", "archive.url=s3://a/b", "archive.existingSecret=aws"];
const MONITOR = ["serviceMonitor.enabled=true", "serviceMonitor.credentialsSecret=prometheus"];
const MUTUAL = ["tls.requireClientCertificate=true", "tls.clientSecret=client"];
const SERVICE = "db-sherd.test.svc.cluster.local";

const settingsFile = async (...values: readonly string[]): Promise<string | undefined> =>
  (await render(...values))["StatefulSet"]?.spec.template.metadata.annotations["files.sherd/sherd.yaml"];

test.for([
  ["image.tag=0.10.0", "/servingz"],
  ["settings.closeWhenCutOff=true", "/servingz"],
  ["settings.stopWaitSeconds=0", "/readyz"],
] as const)("with %s, the chart's readiness probe is %s", async ([value, path], { skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { StatefulSet } = await render(...SECURE, value);
  expect(StatefulSet?.spec.template.spec.containers[0].readinessProbe).toMatchObject({ httpGet: { path } });
});

test.for([
  [[], 1, "redis"],
  [["bootstrap.preset=cluster"], 5, undefined],
  [["image.tag=0.10.0"], 5, undefined],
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
    "ConfigMap CronJob Deployment PodDisruptionBudget Service ServiceMonitor StatefulSet",
  );
  const { terminationGracePeriodSeconds } = (all["StatefulSet"] as Manifest).spec.template.spec;
  expect(terminationGracePeriodSeconds).toBeGreaterThan(5 + 600 + STOP_MS_MAX / 1_000);
  await expect(render()).rejects.toThrow("Set auth.existingSecret and tls.existingSecret");
  await expect(render(...SECURE, "replicaCount=2")).rejects.toThrow("at least bootstrap.nodes");
  await expect(render(...SECURE, "resources=null")).rejects.toThrow("Set resources.limits.memory");
  await expect(render(...SECURE, "backup.enabled=true")).rejects.toThrow("Set backup.existingClaim");
  await expect(render(...SECURE, "archive.enabled=true")).rejects.toThrow("Set either archive.url");
  await expect(render(...SECURE, "bootstrap.until=tomorrow")).rejects.toThrow("must be a time in UTC");
  await expect(render(...SECURE, "bootstrap.id=")).rejects.toThrow("Set bootstrap.id");
  await expect(render(...SECURE, ...MUTUAL, "tls.clients=false")).rejects.toThrow("needs tls.existingSecret");
  await expect(render(...SECURE, ...MUTUAL, ...BACKUP, "tls.clientSecret=")).rejects.toThrow("Set tls.clientSecret");
  await expect(render(...SECURE, "settings.tlsCa=/etc/sherd-tls/ca.crt")).rejects.toThrow("the probes would lack");
  await expect(render(...SECURE, "settings.respPort=6380")).rejects.toThrow("Remove settings.respPort");
  expect(await settingsFile(...SECURE, "settings.consoleHosts=db.example")).toContain(
    `consoleHosts: ${SERVICE},db.example\n`,
  );
  const { ServiceMonitor } = await render(...SECURE, ...MUTUAL, ...MONITOR);
  const tlsConfig = {
    cert: { secret: { name: "client", key: "tls.crt" } },
    keySecret: { name: "client", key: "tls.key" },
  };
  expect(ServiceMonitor?.spec).toMatchObject({ endpoints: [{ tlsConfig }, { tlsConfig }] });
});

test("the nodes listen on IPv6 and IPv4", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  expect(await settingsFile(...SECURE)).toMatch(/^listen: ['"]::['"]$/m);
});

test("more pods and `bootstrap.done` restart no pod", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const [before, after] = [await render(...SECURE), await render(...SECURE, "replicaCount=9", "bootstrap.done=true")];
  expect(after["StatefulSet"]?.spec.template).toEqual(before["StatefulSet"]?.spec.template);
  const fileOf = ({ ConfigMap }: typeof before): object => JSON.parse(ConfigMap?.data?.["cluster.json"] as string);
  expect(fileOf(after)).toEqual(fileOf(before));
});

const UNTIL = "2027-01-12T10:00:00Z";

test.for([
  [[], true, undefined],
  [[`bootstrap.until=${UNTIL}`], true, UNTIL],
  [[`bootstrap.until=${UNTIL}`, "bootstrap.done=true"], true, undefined],
  // These nodes know no deadline.
  [["image.tag=0.10.0", `bootstrap.until=${UNTIL}`], undefined, undefined],
  [["image.tag=0.10.0", "bootstrap.done=true"], true, undefined],
] as const)("without Helm's lookup, %j gives begun: %s, and the deadline %s", async ([values, ...fields], { skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { begun, bootstrapUntil } = (await chartDeployment(...values)).clusterFile;
  expect([begun, bootstrapUntil]).toEqual(fields);
});

test.for([
  [[], "proxy"],
  [["bootstrap.preset=cluster"], "node"],
  [["bootstrap.preset=cluster", "settings.respPortMode=single"], "proxy"],
  [["bootstrap.preset=cluster", "proxy.enabled=true"], "proxy"],
  [["settings.respPortMode=cluster"], "node"],
  [["settings.reportedRole=elected"], "node"],
  [["proxy.enabled=no"], "node"],
  [["bootstrap.preset=redis", "image.tag=0.10.0"], "node"],
] as const)("with %j, port 6379 leads to a %s, and the other ports to a node", async ([values, resp], { skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { targets } = await chartDeployment(...ARCHIVE, ...values);
  expect(targets).toEqual({ 6379: [resp], 6380: ["node"], 7379: ["node"], 7000: ["node"], 7080: ["node"] });
});

test("a volume that was created without a preset accepts the cluster file of the default one", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const [old, { clusterFile }] = [await chartDeployment("image.tag=0.10.0"), await chartDeployment()];
  expect(presetVariantsOf(clusterFile).map(clusterIdOf)).toContain(clusterIdOf(old.clusterFile));
});

test("the schema rejects wrong types, and accepts the loose ones of earlier values files", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  for (const value of ["replicaCount=many", "service.type=Balancer", "extraEnv.A=b", "restore.from=s3"]) {
    await expect(render(...SECURE, value), value).rejects.toThrow("schema");
  }
  const file = join(newDirectory(), "values.json");
  const loose = { replicaCount: "3", insecure: "true", image: { tag: 7 }, tolerations: {}, nodeSelector: [] };
  writeFileSync(file, JSON.stringify({ ...loose, archive: null, backup: { keep: "7" } }));
  const args = ["install", "db", CHART, "--dry-run=client", "--values", file, ...settingsOf([])];
  const { code, output } = await run("helm", args);
  expect(code, output).toBe(0);
});

test("unknown values are refused by name, except those that a parent chart passes on", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const unknown = render(...SECURE, "backup.enable=true", "enabled=true", "mine=1", "gone=null", "global.any=1");
  await expect(unknown).rejects.toThrow("does not know these values: backup.enable enabled mine.");
  const parent = newDirectory();
  cpSync(CHART, join(parent, "charts", "sherd"), { recursive: true });
  const dependencies = [{ name: "sherd", version: "*", alias: "db", condition: "db.enabled" }];
  writeFileSync(
    join(parent, "Chart.yaml"),
    JSON.stringify({ apiVersion: "v2", name: "shop", version: "1.0.0", dependencies }),
  );
  const values = `own=1,global.any=1,db.enabled=true,db.insecure=true,db.bootstrap.id=${CLUSTER_ID}`;
  const template = (more = "") => run("helm", ["template", "shop", parent, "--set", values + more]);
  expect(await template()).toEqual({ code: 0, output: expect.stringContaining("StatefulSet") });
  expect((await template(",db.mine=1")).output).toContain("does not know these values: mine.");
});

test("the ServiceMonitor scrapes the proxies with its own password", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const all = await renderAll(...SECURE, ...MONITOR);
  const [ServiceMonitor, Deployment, Service] = ["ServiceMonitor", "Deployment", "Service"].map((wanted) =>
    all.find(({ kind, metadata }) => kind === wanted && (kind !== "Service" || metadata.name === "db-sherd-proxy")),
  );
  const password = { name: "prometheus", key: "password" };
  const endpoints = ["http", "proxy-http"].map((port) => ({ port, scheme: "https", basicAuth: { password } }));
  expect(ServiceMonitor?.spec).toMatchObject({ endpoints });
  expect(Service?.spec.ports).toEqual([{ name: "proxy-http", port: 7080 }]);
  expect(Deployment?.spec.template.metadata.labels).toMatchObject(Service?.spec.selector ?? {});
  const variable = { name: "SHERD_HTTP_PASSWORD", valueFrom: { secretKeyRef: { ...password, optional: true } } };
  expect(Deployment?.spec.template.spec.containers[0]).toMatchObject({ env: expect.arrayContaining([variable]) });
  const alone = await render(...SECURE, ...MONITOR, "proxy.enabled=false");
  expect(alone["ServiceMonitor"]?.spec.endpoints).toHaveLength(1);
});

test("the schema and the list of known values name every value", () => {
  const read = (name: string) => parse(readFileSync(join(CHART, name), "utf8"));
  interface Schema {
    readonly properties?: Record<string, Schema>;
  }
  const inSchema = ({ properties }: Schema): unknown =>
    properties ? Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, inSchema(one)])) : null;
  const inValues = (value: object): unknown =>
    Object.fromEntries(
      Object.entries(value).map(([name, one]) => {
        const isSection = name !== "resources" && one?.constructor === Object && Object.keys(one).length > 0;
        return [name, isSection ? inValues(one) : null];
      }),
    );
  const names = inValues(read("values.yaml")) as object;
  expect(inSchema(read("values.schema.json"))).toEqual(names);
  expect(inValues(read("files/known-values.yaml"))).toEqual({ ...names, global: null });
});

test("a security context is merged into the defaults, or omitted", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const values = ["podSecurityContext.runAsUser=2000", "containerSecurityContext.readOnlyRootFilesystem=false"];
  expect((await render(...SECURE, ...values))["StatefulSet"]?.spec.template.spec).toMatchObject({
    securityContext: { runAsUser: 2000, runAsNonRoot: true },
    containers: [{ securityContext: { readOnlyRootFilesystem: false, allowPrivilegeEscalation: false } }],
  });
  const { StatefulSet } = await render(...SECURE, "podSecurityContext.enabled=false");
  expect(StatefulSet?.spec.template.spec.securityContext).toEqual({});
});

test("the NetworkPolicy opens the peer port only to nodes", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const values = ["networkPolicy.enabled=true", "networkPolicy.clients[0].podSelector.matchLabels.app=shop"];
  const own = { "app.kubernetes.io/name": "sherd", "app.kubernetes.io/instance": "db" };
  const pods = (matchLabels: object) => ({ podSelector: { matchLabels } });
  const { NetworkPolicy } = await render(...SECURE, ...values);
  expect(NetworkPolicy?.spec).toHaveProperty("podSelector.matchExpressions.0.values", ["node", "proxy"]);
  expect(NetworkPolicy?.spec).toHaveProperty("ingress", [
    { from: [pods({ ...own, "app.kubernetes.io/component": "node" })], ports: [{ port: 7100 }] },
    { from: [pods(own), pods({ app: "shop" })], ports: [6379, 7379, 7000, 7080].map((port) => ({ port })) },
  ]);
});

test("a restore turns the backups and the archiver off", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const values = [...SECURE, ...BACKUP, ...BUCKET, "restore.from=archive", "restore.at=1799743267"];
  const { CronJob, Deployment, Job } = await render(...values, "proxy.enabled=false");
  expect([CronJob, Deployment]).toEqual([undefined, undefined]);
  expect(Job?.spec.template.spec.containers[0]).toMatchObject({
    command: ["node", "/scripts/restore.cjs", "s3://a/b", "--at=1799743267", "--users", "--settings"],
    envFrom: [{ secretRef: { name: "aws" } }],
  });
  await expect(render(...values, "bootstrap.done=true")).rejects.toThrow("restore.from needs a new cluster");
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
    scenario("SherdNodeDown", link, `up{${labels},pod="db-sherd-1"}`, 'up{job="other"}'),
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
  for (const { input_series } of tests)
    input_series.push({ series: `sherd_info{${labels},node="db-sherd-0"}`, values: "1+0x80" });
  const file = join(newDirectory(), "alerts.json");
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [join(CHART, "../../../docs/run/prometheus/sherd.rules.yml")], tests }),
  );
  const { code, output } = await run("promtool", ["test", "rules", file]);
  expect(code, output).toBe(0);
});

/** A pod whose cluster has this member. */
const podWithMember = (name: string, env: Readonly<Record<string, string>> = {}): JobPod =>
  new JobPod(env, { status: `echo '${JSON.stringify({ nodes: [{ name }] })}'` });
const refusal = (reason: string) => ({ code: 1, output: expect.stringContaining(reason) });
const PASSED = { code: 0, output: "" };

test.for([
  ["upgrade", "settings.memoryMb=1000", "SHERD_CONFIG_INVALID"],
  ["upgrade", "bootstrap.shards=2", "bootstrap.shards cannot change from 1 to 2"],
  ["upgrade", "replicaCount=3", "can cost a quorum: db-sherd-3."],
  ["rollback", "restore.from=backup", "That revision restores a backup"],
] as const)("the check refuses the %s to %s", async ([action, value, reason], { skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const four = [...BACKUP, "replicaCount=4"];
  expect(await podWithMember("db-sherd-3").check(action, four, [...four, value])).toEqual(refusal(reason));
});

test("proxies are not put in front of a cluster that shows itself as one", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { cluster, call, env } = await startNode();
  const [pod, old] = [podWithMember("db-sherd-2", env), ["image.tag=0.10.0"]];
  const refused = refusal("set bootstrap.preset=cluster");
  await call("CONFIG SET resp-port-mode cluster");
  expect(await pod.check("sync", old, [])).toEqual(refused);
  expect(await pod.check("sync", old, ["bootstrap.preset=cluster"])).toEqual(PASSED);
  await call("CONFIG SET resp-port-mode single");
  expect(await pod.check("sync", old, [])).toEqual(PASSED);
  await cluster.kill(cluster.firstNode.name);
  expect(await pod.check("sync", old, [])).toEqual(refused);
  expect(await pod.check("sync", [...old, "bootstrap.preset=redis"], [])).toMatchObject({ code: 0 });
  const oldImage = new JobPod(env, { "--version": "echo 0.10.0" });
  expect(await oldImage.check("upgrade", old, [])).toEqual(refusal("need an image of 0.11.0"));
});

test("a pod that may be joining is not deleted, unlike a removed or an unscheduled one", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const peerPort = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void peerPort.close());
  await once(peerPort, "listening");
  const { port } = peerPort.address() as AddressInfo;
  const pods = (count: number) => Array.from({ length: count }, (_, at) => ({ name: `db-sherd-${at}.test`, port }));
  const shrink = (text: string, ...counts: readonly number[]): Promise<Run> => {
    const pod = new JobPod({}, { status: `echo '{"nodes":[]}'`, events: `echo '${JSON.stringify({ text })}'` });
    pod.records = counts.map(pods);
    return pod.check("upgrade", ["replicaCount=4"], []);
  };
  const mapOf = (version: number, ...names: readonly string[]) =>
    ({ version, nodes: new Map(names.map((name) => [name, { id: name, name }])) }) as unknown as ClusterMap;
  const removalOf = (name: string): string => `${mapEventsOf(mapOf(1, name), mapOf(2))[0]?.text}`;
  const [removal, other] = [removalOf("db-sherd-3"), removalOf("db-sherd-4")];
  const joining = refusal("may still be joining the cluster: db-sherd-3.");
  // A new pod has the name of a removed one.
  expect(await shrink(removal, 4)).toEqual(joining);
  // A removed node has just been restarted, and exits again.
  peerPort.once("connection", () => peerPort.close());
  expect(await shrink(removal, 4)).toEqual(PASSED);
  expect(await shrink(other, 4)).toEqual(joining);
  expect(await shrink(other, 3, 4)).toEqual(joining);
  expect(await shrink(other, 3)).toEqual(PASSED);
  expect(await shrink(other, 0)).toEqual(refusal("DNS lists none"));
});

/** Starts a node with a password. Returns the variables of a Job, and a function that sends a command. */
async function startNode() {
  const cluster = await TestCluster.start({ nodes: 1, replicas: 1, shards: 1 });
  const { host, respPort: port } = cluster.firstNode;
  const connection = await RespConnection.open({ host, port });
  onTestFinished(() => connection.close());
  const call = (command: string) => connection.call(command.split(" "));
  await call("ACL SETUSER default >secret");
  await call("AUTH secret");
  return { cluster, call, env: { SHERD_URL: `${host}:${port}`, SHERD_PASSWORD: "secret" } };
}

test("a restore cannot begin on a cluster that has keys", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { cluster, call, env } = await startNode();
  const [pod, restore] = [podWithMember("db-sherd-2", env), [...BACKUP, "restore.from=backup"]];
  expect(await pod.check("upgrade", BACKUP, restore)).toEqual(PASSED);
  await call("SET key value");
  expect(await pod.check("upgrade", BACKUP, restore)).toEqual(refusal("The cluster has keys"));
  expect(await pod.check("upgrade", restore, restore)).toEqual(PASSED);
  // Pods that have lost their volumes do not answer.
  await cluster.kill(cluster.firstNode.name);
  expect(await pod.check("upgrade", BACKUP, restore)).toMatchObject({ code: 0 });
});

test("the first password takes effect although a restore has stored the users", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { host, respPort: port } = (await TestCluster.start({ nodes: 1, replicas: 1, shards: 1 })).firstNode;
  const signsIn = async (password: string): Promise<boolean> => {
    const connection = await RespConnection.open({ host, port });
    onTestFinished(() => connection.close());
    return (await connection.call(["AUTH", "default", password])) === "OK";
  };
  const url = { SHERD_URL: `${host}:${port}` };
  const upgrade = () =>
    podWithMember("db-sherd-2", { ...url, SHERD_PASSWORD: "secret" }).check("upgrade", [], ["auth.existingSecret=a"]);
  // Without stored users, the pods' settings bring the password, so that a rollback removes it.
  expect(await upgrade()).toEqual(PASSED);
  expect(await signsIn("wrong")).toBe(true);

  expect(await new JobPod(url, { wait: "true", restore: "true" }).run("restore.cjs", "/backups")).toEqual(PASSED);
  expect(await upgrade()).toEqual(PASSED);
  expect([await signsIn("wrong"), await signsIn("secret")]).toEqual([false, true]);
});

const PATIENCE = { timeout: 15_000 };

/** Runs the restore's script, with `body` in the place of `sherd restore`. */
async function restoreBy(env: Readonly<Record<string, string>>, body: () => Promise<void>): Promise<Run> {
  const pod = new JobPod(env, { wait: "true", restore: "touch running; while [ -e running ]; do sleep 0.1; done" });
  const [job, running] = [pod.run("restore.cjs", "/backups", "--users"), join(pod.root, "running")];
  await expect.poll(() => existsSync(running), PATIENCE).toBe(true);
  await body();
  rmSync(running);
  return job;
}

test("a restore that has lost its connection still records its end", async () => {
  const { call, env } = await startNode();
  const job = await restoreBy(env, async () => {
    await call("CLIENT KILL TYPE normal");
    const clients = async () => Buffer.from((await call("CLIENT LIST")) as Uint8Array).toString();
    await expect.poll(clients, PATIENCE).toContain("cmd=ping");
    await call("ACL SETUSER default resetpass >old");
  });
  expect(job).toEqual(PASSED);
  expect(await call("ACL GETUSER sherd-restore-unfinished")).toBeNull();
});

test("a restore that is locked out at its end says that the data is complete", async () => {
  const { call, env } = await startNode();
  const job = await restoreBy(env, async () => {
    await call("ACL SETUSER default resetpass >old");
    await call("CLIENT KILL TYPE normal");
  });
  expect(job).toEqual(refusal("The data has been restored"));
});

const RESTORING = [...BACKUP, "restore.from=backup"];
const ENDED = [...BACKUP, "bootstrap.done=true"];
const UNFINISHED = refusal("The restore has not succeeded");
const HELD = refusal("a restore is running or has not succeeded");

/** Runs the gate of a backup in a release with these values. */
async function gate(pod: JobPod, values: readonly string[]): Promise<Run> {
  await pod.mount("etc/sherd", values);
  return pod.run("backup-gate.cjs", "/backups");
}

test("without Helm's lookup, backups begin only after a restore has succeeded", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { cluster, call, env } = await startNode();
  const pod = new JobPod(env, { wait: "true", restore: "test -e succeeds" });
  await call("SET some keys");
  // The Job has not run yet.
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(UNFINISHED);
  expect(await gate(pod, RESTORING)).toEqual(HELD);

  // An earlier backup of this cluster says nothing about the restore.
  await call("SHERD.LASTBACKUP NOW");
  expect(await pod.run("restore.cjs", "/backups")).toEqual(refusal("exit code 1"));
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(UNFINISHED);
  expect(await gate(pod, ENDED)).toEqual(HELD);

  writeFileSync(join(pod.root, "succeeds"), "");
  expect(await pod.run("restore.cjs", "/backups")).toEqual(PASSED);
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(PASSED);
  expect(await gate(pod, ENDED)).toEqual(PASSED);

  await cluster.kill(cluster.firstNode.name);
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(refusal("cannot be asked whether the restore"));
});

test("an emptied cluster's earlier backups do not count for a restore whose Job has never run", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { call, env } = await startNode();
  const pod = new JobPod(env, { wait: "true" });
  await call("SHERD.LASTBACKUP NOW");
  expect(await pod.check("sync", ENDED, RESTORING)).toEqual(PASSED);
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(UNFINISHED);
  expect(await gate(pod, ENDED)).toEqual(HELD);
});

test("a real backup is restored into a new cluster, and the restore is ended", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const [lost, { call, env }, backups] = [await startNode(), await startNode(), newDirectory()];
  await lost.call("SET key value");
  const backup = await run(process.execPath, [SHERD_CLI, "backup", backups, "--users"], { env: lost.env });
  expect(backup.code, backup.output).toBe(0);
  const pod = new JobPod(env, { wait: "true" });
  expect(await pod.run("restore.cjs", backups, "--users")).toEqual({ code: 0, output: expect.any(String) });
  expect([await call("DBSIZE"), await call("ACL USERS")]).toEqual([1, [expect.anything()]]);
  expect(await pod.check("sync", RESTORING, ENDED)).toEqual(PASSED);
});

test("a restore stops an archiver that still runs, and can be given up", async ({ skip }) => {
  if (!hasHelm) skip(NO_HELM);
  const { call, env } = await startNode();
  await call("SET some keys");
  const pod = new JobPod(env, {
    wait: "true",
    // The second start of the archiver ends its script.
    backup: "test -e archiver && exit; echo $$ > archiver; exec sleep 60",
    restore: 'test -d "/proc/$(cat archiver)" || exit 7',
  });
  await pod.mount("etc/sherd", ENDED);
  const archiver = pod.run("archiver.cjs", "/archive");
  await expect.poll(() => existsSync(join(pod.root, "archiver")), PATIENCE).toBe(true);
  expect(await pod.run("restore.cjs", "/archive")).toEqual(refusal("exit code 7"));

  const accepted = [...ENDED, "restore.acceptUnfinished=true"];
  const other = new JobPod(env);
  expect(await gate(other, accepted)).toEqual(PASSED);
  expect(await other.check("sync", RESTORING, accepted)).toEqual(PASSED);
  expect(await gate(other, ENDED)).toEqual(PASSED);
  expect(await archiver).toEqual({ code: 0, output: expect.stringContaining("A restore has begun") });
});
