/** What `sherd status` says about what is missing for production, with real nodes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { MISSING_KINDS, type MissingKind } from "../../packages/server/src/status/production.ts";
import type { ClusterStatus } from "../../packages/server/src/status/status-summary.ts";
import { ExposedCluster, HOSTS } from "../harness/exposed-cluster.ts";
import { flagsOf } from "../harness/tls-cluster.ts";

const POLLING = { timeout: 30_000, interval: 200 };
const PASSWORD = "secret";

/** Returns a function that fetches the kinds of the missing items. It fails unless the exit code is 0. */
const observer = (cluster: ExposedCluster, options: () => string[]) => async () => {
  const { code, output } = await cluster.sherd("status", "--json", ...options());
  expect({ code, output }).toMatchObject({ code: 0 });
  const { missingForProduction, nodes } = JSON.parse(output) as ClusterStatus;
  expect(nodes.filter(({ state }) => state !== "ready")).toEqual([]);
  return { missing: missingForProduction.map(({ kind }) => kind) };
};

test("each missing item disappears when its advice is followed, without a restart", async (context) => {
  const cluster = await ExposedCluster.create(context);
  const authority = await TestAuthority.create();
  const files = { a: await authority.issue("a", { hosts: [HOSTS.a] }), b: await authority.issue("b") };
  const nodes = await cluster.start((name) => [...flagsOf(files[name]), "--tls-client-auth", "optional", "--insecure"]);
  const login = { ca: authority.ca, password: "" };
  const options = () => ["--url", HOSTS.a, "--ca", login.ca, ...(login.password ? ["--password", PASSWORD] : [])];
  const observe = observer(cluster, options);
  await expect.poll(observe, POLLING).toEqual({ missing: MISSING_KINDS });
  const { output } = await cluster.sherd("status", ...options());
  expect(output).toMatch(/\n\nMissing for production:\n(- .+\n){4}/);
  expect(output).toContain(`certificate of b (${HOSTS.b})`);

  const remedies: Record<MissingKind, () => unknown> = {
    async password() {
      await cluster.send(login, `ACL SETUSER default >${PASSWORD}`);
      login.password = PASSWORD;
    },
    backup: () => cluster.spawn("backup", join(cluster.directory, "archive"), "--follow", ...options()),
    begun: () => cluster.writeFile({ begun: true }),
    async certificate() {
      await authority.replace(files.b, "b", { hosts: [HOSTS.b] });
      process.kill(nodes.b.pid, "SIGHUP");
    },
  };
  // The archiver must be able to connect to every node.
  let missing: readonly MissingKind[] = MISSING_KINDS;
  for (const kind of missing.toSorted((left, right) => Number(left === "backup") - Number(right === "backup"))) {
    await remedies[kind]();
    missing = missing.filter((other) => other !== kind);
    await expect.poll(observe, POLLING).toEqual({ missing });
  }
  expect((await cluster.sherd("status", ...options())).output).not.toMatch(/Missing/);

  await cluster.send(login, "ACL SETUSER forgotten on nopass ~* +@read");
  writeFileSync(cluster.clusterFile, '{ "begun": true "shards": 1 }');
  await expect.poll(observe, POLLING).toEqual({ missing: ["password", "begun"] });
  // A user who may only run INFO must not learn a name with which it could log in.
  expect((await cluster.sherd("status", "--json", ...options())).output).not.toContain("forgotten");
  await cluster.send(login, "ACL SETUSER forgotten off");
  await expect.poll(observe, POLLING).toEqual({ missing: ["begun"] });
});

test("a password is missing even if a node requires certificates or has --insecure", async (context) => {
  const cluster = await ExposedCluster.create(context);
  const files = await (await TestAuthority.create()).issue("node", { hosts: Object.values(HOSTS) });
  const own = { a: [], b: ["--tls-client-auth", "no", "--insecure"] };
  await cluster.start((name) => [...flagsOf(files), ...own[name]]);
  await expect
    .poll(
      observer(cluster, () => ["--url", HOSTS.a, ...flagsOf(files)]),
      POLLING,
    )
    .toEqual({ missing: ["password", "backup", "begun"] });
});

test.for([
  { host: "localhost", missing: [] },
  { host: HOSTS.a, missing: ["password", "backup"] },
])("a cluster of `sherd start` that advertises $host lacks $missing", async ({ host, missing }, context) => {
  const cluster = await ExposedCluster.create(context);
  const addresses = ["--host", host, "--insecure"];
  cluster.spawn("start", "--data", join(cluster.directory, "own"), "--nodes", "1", ...addresses);
  await expect
    .poll(
      observer(cluster, () => ["--url", host]),
      POLLING,
    )
    .toEqual({ missing });
});
