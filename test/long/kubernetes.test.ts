/**
 * On a real Kubernetes with five hosts, the manual's commands, refused changes, a restore, an upgrade from the last
 * release and the proxy's sidecar lose no write (needs root, Debian, cgroup v1, iproute2, nftables and micromamba).
 *
 * With SHERD_KUBE_LAB=running, the tests use a lab that is already up and has the images (see `beforeAll`).
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, test, vi } from "vitest";
import type { ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { LAB_MS_MAX, lab, labMissing, ROOT } from "../harness/kubernetes/lab.ts";
import { manual, manualBlocks } from "../harness/kubernetes/manual.ts";
import { Site } from "../harness/kubernetes/site.ts";
import { LAST_RELEASE, releasedSherd } from "../harness/released.ts";

const missing = await labMissing();
if (missing !== undefined) console.warn(`The Kubernetes tests are not run: ${missing}.`);
const ownsLab = process.env["SHERD_KUBE_LAB"] !== "running";
const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
const oldTree = async (): Promise<string> => join(await releasedSherd(), "../../../..");

const UPGRADE = "h upgrade db deploy/helm/sherd --reuse-values";
const SHERD = "k exec db-sherd-0 -c sherd -- sherd";
const NODE_PODS = "k get pods -l app.kubernetes.io/component=node -o jsonpath='{.items[*].metadata.uid}'";
const BACKUPS = {
  backup: { enabled: true, existingClaim: "backups", keep: 1, schedule: "0 0 29 2 *" },
  archive: { enabled: true, existingClaim: "archive" },
};
const MUTUAL = { requireClientCertificate: true, clientSecret: "db-client" };
const CLIENT_SECRET = "k create secret generic db-client --from-file=tls.crt=client.pem --from-file=tls.key=client.key";

const statusOf = async (site: Site): Promise<ClusterStatus> =>
  JSON.parse(await site.must(`${SHERD} status --json`)) as ClusterStatus;

async function backUp(site: Site, name: string): Promise<void> {
  await site.must(`k create job ${name} --from cronjob/db-sherd-backup
    k wait --for condition=Complete job/${name} --timeout 120s; k delete job ${name}`);
}

/** Waits until the archive has every write that has been acknowledged so far. */
async function archived(site: Site): Promise<void> {
  const isPast = `JSON.parse(fs.readFileSync(0)).restorableToMs > ${Date.now()}`;
  await site.until(`${SHERD} status --json | '${process.execPath}' -p '${isPast}'`, /true/);
}

// The tests mostly wait for Kubernetes, so they overlap. With more clusters at a time, two cores miss the probes.
vi.setConfig({ maxConcurrency: 3 });

describe.skipIf(missing !== undefined).concurrent("Kubernetes", { timeout: 900_000 }, () => {
  beforeAll(async () => {
    if (!ownsLab) return;
    await lab("quick", ROOT, `sherd:${version}`);
    await lab("quick", await oldTree(), `sherd:${LAST_RELEASE}`);
    await lab("up");
  }, 2 * LAB_MS_MAX);
  afterAll(async () => {
    if (ownsLab) await lab("down");
  }, LAB_MS_MAX);

  test("pods are added and removed, and a rollback cannot drop members", async (context) => {
    const { expect } = context;
    const site = await Site.create(context);
    await site.must(manual("Installing"));
    expect(await site.must(manual("Installing", 1))).toContain("Every shard has a leader");
    await site.underWriter("db-password", async () => {
      await site.must(manual("Adding and removing pods"));
      const pods = await site.must(NODE_PODS);
      const refusal = await site.refused("h rollback db");
      expect(refusal).toMatch(/can cost a quorum: db-sherd-[34], db-sherd-[34]/);
      expect(await site.refused(UPGRADE)).toContain("another operation");
      await site.must("h rollback db 3");
      expect(await site.refused(`${UPGRADE} --set replicaCount=4`)).toContain("can cost a quorum: db-sherd-4.");
      expect(await site.must(NODE_PODS)).toBe(pods);

      await site.must(manual("Adding and removing pods", 1));
      const job = /db-sherd-check-rollback-\w+/.exec(await site.refused("h rollback db 2"))?.[0];
      const advice = (await site.must(`k logs job/${job}`)).match(/(kubectl|helm) -n .*/g) ?? [];
      expect(advice).toHaveLength(3);
      await site.must(`${advice.join("\n")}\nk wait --for delete pod/db-sherd-3 --timeout 120s`);
      expect(await statusOf(site)).toMatchObject({ ok: true, nodes: Array(3).fill({ state: "ready" }) });

      const three = await site.must(NODE_PODS);
      await site.must(`${manual("Growing the volumes")}\nk rollout status statefulset/db-sherd`);
      expect(await site.must(NODE_PODS)).toBe(three);

      await site.must("k delete pvc data-db-sherd-1 --wait=false; k delete pod db-sherd-1");
      await site.until("k logs db-sherd-1", /SHERD_DATA_EMPTIED|SHERD_JOIN_REFUSED/);
      await site.must(manual("A lost volume"));
      await site.must(`k wait --for condition=Ready pod/db-sherd-1 --timeout 200s; ${SHERD} wait --ready`);
    });
  });

  test("wrong values are refused or stay with one pod, and a new installation finds its volumes", async (context) => {
    const { expect } = context;
    const site = await Site.create(context, {
      commonLabels: { team: "shop" },
      podLabels: { tier: "data" },
      podSecurityContext: { runAsUser: 2000 },
      service: { type: "NodePort", annotations: { note: "mine" } },
      networkPolicy: { enabled: true },
      extraEnv: [{ name: "GREETING", value: "hello" }],
      extraVolumes: [{ name: "extra", secret: { secretName: "db-tls" } }],
      extraVolumeMounts: [{ name: "extra", mountPath: "/extra" }],
    });
    await site.must(manual("Installing"));
    const facts = await site.must(`k exec db-sherd-0 -- sh -c 'echo $GREETING $(id -u) $(ls /extra/ca.crt)'
      k get service db-sherd -o jsonpath='{.spec.type} {.metadata.annotations.note} '
      k get networkpolicy -l team=shop -o name; k get pods -l team=shop,tier=data -o name | wc -l`);
    expect(facts).toBe("hello 2000 /extra/ca.crt\nNodePort mine networkpolicy.networking.k8s.io/db-sherd\n5\n");
    await site.underWriter("db-password", async () => {
      const pods = await site.must(NODE_PODS);
      expect(await site.refused(`${UPGRADE} --set backup.enable=true`)).toContain("these values: backup.enable.");
      expect(await site.refused(`${UPGRADE} --set settings.memoryMb=1000`)).toContain("SHERD_CONFIG_INVALID");
      expect(await site.refused(`${UPGRADE} --set bootstrap.shards=2`)).toContain("shards cannot change from 1 to 2");
      const edit = `k patch secret db-password -p '{"stringData":{"typo":"other"}}'`;
      expect(await site.refused(`${edit}; ${UPGRADE} --set auth.passwordKey=typo`)).toContain("does not accept");
      expect(await site.must(NODE_PODS)).toBe(pods);

      await site.must(`${UPGRADE} --set settings.memoryMb=1000 --no-hooks`);
      await site.until("k logs db-sherd-2", /SHERD_CONFIG_INVALID/);
      // A change to a pod makes the kubelet refresh its volumes at once.
      await site.must("k annotate pod db-sherd-1 refresh=now");
      await site.crash("db-sherd-1");
      await site.must(`h rollback db 2 --wait; ${SHERD} wait --ready`);
    });

    const uninstall = "h uninstall db; k wait --for delete pod -l app.kubernetes.io/component=node --timeout 120s";
    const install = "h install db deploy/helm/sherd --values values.yaml";
    const id = /id: (\w+)/.exec(await site.must(`h get values db -o yaml | tee values.yaml; ${uninstall}`))?.[1];
    await site.must(`${install} --set bootstrap.id=${"b".repeat(40)}`);
    await site.until("k logs db-sherd-0", new RegExp(`SHERD_DATA_OTHER_CLUSTER.*${id}`));
    await site.must(`${uninstall}; ${install} --wait; ${SHERD} wait --ready`);
    await site.verify(await site.password("db-password"));
  });

  // This test starts a cluster four times, which takes more than its timeout if it shares two cores with the others.
  test.sequential("the password is rotated, and backups survive a total loss and are restored", async (context) => {
    const { expect } = context;
    const site = await Site.create(context, { ...BACKUPS, tls: MUTUAL });
    await site.createClaims("backups", "archive");
    await site.must(`${CLIENT_SECRET}\n${manual("Installing")}`);
    const first = await site.password("db-password");
    await site.underWriter("db-password", async () => {
      await site.must(manual("Rotating the password"));
      await site.must(`${SHERD} set key value --password ${first}`);
    });
    await site.underWriter("db-password-2", async () => {
      await site.must(manual("Rotating the password", 1));
      expect(await site.refused(`${SHERD} get key --password ${first}`)).toMatch(/password/i);
    });
    await backUp(site, "before");
    await archived(site);

    const claims = "pvc -l app.kubernetes.io/component=node";
    await site.must(`h get values db -o yaml > values.yaml; ${UPGRADE} --set bootstrap.done=false
      k scale statefulset db-sherd --replicas 0; k delete ${claims}; k scale statefulset db-sherd --replicas 3`);
    await site.until("k logs db-sherd-0", /has no permit/);
    // With a new deadline, the pods form an empty cluster with the old id. A client writes to it.
    await site.must(`${UPGRADE} --wait --set bootstrap.until=$(date -u -d '1 hour' +%FT%TZ)`);
    await site.until("k logs deployment/db-sherd-archive -c archive", /Nothing is written to \/archive/);
    await site.must(`${SHERD} set stray write; k delete pod -l app.kubernetes.io/component=archive`);
    await site.until("k logs deployment/db-sherd-archive -c gate", /Nothing is written to \/archive/);
    await site.must("k create job empty --from cronjob/db-sherd-backup");
    await site.until("k logs job/empty -c gate", /Nothing is written to \/backups/);
    await site.must(`k delete job empty; ${SHERD} del stray`);

    const restore = `${UPGRADE} --set restore.from=backup`;
    await site.must(`${restore} --set restore.at=2001-01-01T00:00:00Z
      k wait --for condition=Failed job/db-sherd-restore --timeout 120s`);
    expect(await site.refused(manual("Restoring", 1))).toContain("The restore has not succeeded");
    const withoutJob = `k delete job db-sherd-restore\n${manual("Restoring", 1)}`;
    expect(await site.refused(withoutJob)).toContain("The restore has not succeeded");
    await site.must(`${restore} --set restore.at= --wait --wait-for-jobs`);
    await site.verify(await site.password("db-password-2"));

    // The second loss takes the Secret too.
    const lose = `h uninstall db --cascade foreground --wait; k delete ${claims}
      k patch secret db-password-2 -p '{"stringData":{"password":"after the loss"}}'`;
    expect(await site.must(`${lose}\n${manual("Restoring")}`)).toContain("restored");
    await site.verify("after the loss");
    await site.must(manual("Restoring", 1));
    await archived(site);
    await backUp(site, "after");
    expect(await site.refused("h rollback db 1")).toContain("That revision restores a backup");
  });

  test("the last release is upgraded and keeps its shape, while an old pod restarts", async (context) => {
    const { expect } = context;
    const site = await Site.create(context, BACKUPS);
    await site.createClaims("backups", "archive");
    const chart = join(await oldTree(), "deploy/helm/sherd");
    await site.must(manual("Installing").replaceAll("deploy/helm/sherd", chart));
    await site.underWriter("db-password", async () => {
      expect(await site.refused(`${UPGRADE} --set bootstrap.shards=2`)).toContain("shards cannot change from 5 to 2");
      expect(await site.refused(`${UPGRADE} --set bootstrap.preset=redis`)).toContain("set bootstrap.preset=cluster");
      const [upgrade, ...rest] = manual("Upgrading").replace("NEW", version).split("\n");
      // The partition holds the rollout, so that pod 0 is certain to be an old one.
      const partition = (at: number): string =>
        `k patch statefulset db-sherd -p '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":${at}}}}}'`;
      await site.must(`${partition(3)}\n${upgrade} --set settings.logLevel=info`);
      await site.must(`k delete pod db-sherd-0; k wait --for create pod/db-sherd-0
        k wait --for condition=Ready pod/db-sherd-0 --timeout 90s`);
      expect(await site.must(`${SHERD} --version`)).toContain(LAST_RELEASE);
      await site.must(`${SHERD} wait --ready; ${partition(0)}\n${rest.join("\n")}`);
      expect(await site.must(`${SHERD} --version`)).toContain(version);
      expect(await site.must("k exec db-sherd-0 -- cat /etc/sherd/cluster.json")).toContain('"shards": 5');
      expect(await site.must("k get deployments -o name")).not.toContain("proxy");
      await archived(site);
      await backUp(site, "upgraded");
    });
  });

  test("an application with the proxy's sidecar counts on through the loss of each pod", async (context) => {
    const { expect } = context;
    const site = await Site.create(context);
    await site.must(manual("Installing"));
    const program = readFileSync(join(ROOT, "test/harness/kubernetes/sidecar-program.cjs"), "utf8");
    const manifest = readFileSync(join(ROOT, "deploy/proxy-sidecar.yaml"), "utf8")
      .replace(
        "registry.example/app",
        `sherd:${version}\n          command: ${JSON.stringify(["node", "--eval", program])}`,
      )
      .replace("registry.example/", "");
    await site.must(`k apply -f - <<'END'\n${manifest}END\nk rollout status deployment/app --timeout 200s`);
    const valueOf = async (key: string): Promise<number> => Number(await site.must(`${SHERD} get ${key}`));
    // The proxy uses one of the pods, and the test need not know which.
    for (const pod of ["db-sherd-0", "db-sherd-1", "db-sherd-2"]) {
      await site.must(`k delete pod ${pod} --grace-period 1; k wait --for create pod/${pod}
        k wait --for condition=Ready pod/${pod} --timeout 200s; ${SHERD} wait --ready`);
      await site.until(`${SHERD} get counter`, new RegExp(`^(?!${await valueOf("counter")}$)`));
    }
    expect(await site.must("k logs deployment/app -c proxy")).toMatch(/"level":"warn"/);
    // The application would have exited if it had started before the proxy, or had seen an error or a wrong count.
    const restarts = "{.items[*].status['initContainerStatuses','containerStatuses'][*].restartCount}";
    expect(await site.must(`k get pods -l app=app -o jsonpath="${restarts}"`)).toBe("0 0");
    await site.must("k delete deployment app --cascade=foreground --timeout 120s");
    expect(await valueOf("finished")).toBe(await valueOf("counter"));
  });

  test("with a password and without certificates, a new pod joins only with a token", async (context) => {
    const { expect } = context;
    const site = await Site.create(context, { insecure: true });
    await site.must(manual("Installing").replace(" --set tls.existingSecret=db-tls", ""));
    await site.must(`${UPGRADE} --set replicaCount=4`);
    await site.until("k logs db-sherd-3", /SHERD_JOIN_TOKEN/);
    expect((await statusOf(site)).nodes).toHaveLength(3);
    await site.must(manual("Pods without certificates"));
    await site.must(`k wait --for condition=Ready pod/db-sherd-3 --timeout 200s; ${SHERD} wait --ready`);
    expect(await statusOf(site)).toMatchObject({ ok: true, nodes: Array(4).fill({ state: "ready" }) });
  });

  test("the manual has no commands besides those that run above", ({ expect }) => {
    const counts = [...manualBlocks()].flatMap(([heading, { length }]) => (length > 0 ? [[heading, length]] : []));
    expect(Object.fromEntries(counts)).toEqual({
      Installing: 2,
      "Rotating the password": 2,
      "Adding and removing pods": 2,
      "Growing the volumes": 1,
      "A lost volume": 1,
      "Pods without certificates": 1,
      Restoring: 2,
      Upgrading: 1,
    });
  });
});
