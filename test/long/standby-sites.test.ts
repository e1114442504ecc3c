/**
 * A standby of several nodes follows through S3 while its source is upgraded from the last release, and a switch
 * works with TLS and passwords on both sides (needs npm and SeaweedFS' `weed`).
 */
import { readFileSync, writeFileSync } from "node:fs";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { releasedSherd } from "../harness/released.ts";
import { hasSeaweedFs, startSeaweedFs } from "../harness/seaweedfs.ts";
import { caughtUp, outputOf, STANDBY_WAIT_MS, startCommand, urlAt } from "../harness/standby.ts";
import { Bank, progressOf } from "../harness/standby-loads.ts";
import { flagsOf } from "../harness/tls-cluster.ts";
import { dial } from "../harness/users.ts";

const portOf = (cluster: TestCluster, name: string): number => cluster.node(name).respPort;
const urlOf = (cluster: TestCluster): string =>
  `redis://${cluster.names.map((name) => urlAt(portOf(cluster, name))).join(",")}`;

test.skipIf(!hasSeaweedFs)("a standby outlasts an upgrade, an outage of S3 and the loss of a node", async () => {
  const s3 = await startSeaweedFs();
  onTestFinished(() => s3.stop());
  for (const [name, value] of Object.entries(s3.env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const [released, upgraded] = [await releasedSherd(), new Set<string>()];
  const source = await TestCluster.start({ shards: 2, cli: (name) => (upgraded.has(name) ? undefined : released) });
  const target = await TestCluster.start({ nodes: 4, replicas: 3, shards: 3 });
  const [from, to, bank] = [portOf(source, "node-1"), portOf(target, "node-4"), new Bank()];
  await writeEveryType(await dial(source, "node-1"), 1_000);
  const stopTransfers = bank.transferAt(from);
  await progressOf(bank);
  const stopAudits = bank.auditAt(to);
  const restore = ["restore", `${s3.url}/a`, "--url", urlOf(target)];
  startCommand("backup", `${s3.url}/a`, "--follow", "--url", urlOf(source));
  const follower = startCommand(...restore, "--follow");
  await caughtUp(follower, from, to);

  for (const name of source.names) {
    await source.process(name).signal("SIGTERM");
    upgraded.add(name);
    await source.start(name);
    await progressOf(bank);
  }
  const promote = [...restore, "--promote", "--source", urlOf(source)];
  await outputOf(startCommand("cluster", "upgrade", "--finish", "--url", urlOf(source)));
  await caughtUp(follower, from, to);

  s3.pause();
  follower.output = "";
  await expect.poll(() => follower.output, { timeout: STANDBY_WAIT_MS }).toMatch(/lag \d\d\.\d s/);
  s3.resume();
  await target.process("node-1").signal("SIGKILL");
  await caughtUp(follower, from, to);

  await outputOf(startCommand(...promote));
  await outputOf(follower);
  await Promise.all([stopTransfers(), stopAudits()]);
  expect(await contentsOf(to)).toEqual(await contentsOf(from));
  expect(await bank.audit(to)).toEqual(expect.arrayContaining(bank.acknowledged));
  expect(bank.audits).toBeGreaterThan(20);
});

/** Each site has an authority of its own. `flags` returns the options that a command needs to reach it. */
async function startSecureSite(password: string) {
  const authority = await TestAuthority.create();
  const [node, { ca, cert, key }] = [
    await authority.issue("node-1"),
    await authority.issue("client", { usage: "client" }),
  ];
  const tls = { ca: authority.text, cert: readFileSync(cert), key: readFileSync(key) };
  const { host, respPort: port } = (await TestCluster.start({ nodes: 1, shards: 2, args: () => flagsOf(node), tls }))
    .firstNode;
  const connection = await RespConnection.open({ host, port, tls });
  onTestFinished(() => connection.destroy());
  await ask(connection, `ACL SETUSER default >${password}`);
  await ask(connection, `AUTH ${password}`);
  const flags = (prefix = ""): string[] =>
    Object.entries({ ca, cert, key, password }).map(([name, value]) => `--${prefix}${name}=${value}`);
  return { connection, url: urlAt(port), flags };
}

test("a switch works with TLS, and the follower ends although its password is replaced", async () => {
  const [source, target, archive] = [await startSecureSite("one"), await startSecureSite("two"), newDirectory()];
  const restore = ["restore", archive, "--url", target.url, ...target.flags()];
  startCommand("backup", archive, "--follow", "--users", "--url", source.url, ...source.flags());
  const follower = startCommand(...restore, "--follow");
  await expect.poll(() => follower.output, { timeout: STANDBY_WAIT_MS }).toContain("lag ");
  await ask(source.connection, "SET last x");
  await outputOf(startCommand(...restore, "--promote", "--users", "--source", source.url, ...source.flags("from-")));
  expect(await outputOf(follower)).toContain("was promoted");
  await ask(target.connection, "AUTH one");
  expect(await ask(target.connection, "GETDEL last")).toBe("x");
});

test("an archiver and a follower outlast a change of the CA that reaches them late", async () => {
  const [old, next, archive] = [await TestAuthority.create("old"), await TestAuthority.create("new"), newDirectory()];
  const [node, issued] = [await old.issue("node-1"), await old.issue("tool", { usage: "client" })];
  const tool = { ...issued, ca: old.write("tool-ca.pem", old.text) };
  const tls = { ca: old.text, ...(await old.make("test")) };
  const start = () => TestCluster.start({ nodes: 1, shards: 1, args: () => flagsOf(node), tls });
  const [source, target] = [await start(), await start()];
  const accessTo = (cluster: TestCluster): string[] => ["--url", urlAt(portOf(cluster, "node-1")), ...flagsOf(tool)];
  const archiver = startCommand("backup", archive, "--follow", ...accessTo(source));
  const follower = startCommand("restore", archive, "--follow", ...accessTo(target));
  const patiently = { timeout: STANDBY_WAIT_MS };
  await expect.poll(() => follower.output, patiently).toContain("lag ");

  for (const cluster of [source, target]) await cluster.terminate("node-1");
  await next.replace(node, "node-1");
  writeFileSync(node.ca, next.text);
  Object.assign(tls, { ca: next.text, ...(await next.make("test")) });
  for (const cluster of [source, target]) {
    await cluster.start("node-1");
    await expect.poll(() => cluster.log("node-1"), patiently).toContain("SHERD_TLS_HANDSHAKE");
  }
  await next.replace(tool, "tool", { usage: "client" });
  writeFileSync(tool.ca, next.text);

  await outputOf(startCommand("set", "key", "renewed", ...accessTo(source)));
  await expect.poll(async () => (await sherd("get", "key", ...accessTo(target))).output, patiently).toBe("renewed");
  expect([archiver.running, follower.running]).toEqual([true, true]);
});
