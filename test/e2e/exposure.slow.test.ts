/** Nodes beyond loopback serve nobody without a password or a certificate, at their start and later. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { ExposedCluster, HOSTS } from "../harness/exposed-cluster.ts";
import { flagsOf } from "../harness/tls-cluster.ts";

const POLLING = { timeout: 30_000, interval: 200 };

test("TLS alone is refused, an edited password replaces the old one, and a user without one is locked", async (context) => {
  const cluster = await ExposedCluster.create(context);
  const files = await (await TestAuthority.create()).issue("node", { hosts: Object.values(HOSTS) });
  const tls = [...flagsOf(files), "--tls-client-auth", "optional"];
  const alone = cluster.spawn("start", "--data", join(cluster.directory, "own"), "--host", HOSTS.a, ...tls);
  await alone.exited;
  expect(alone.output).toContain("SHERD_INSECURE");

  const as = (user: string, password: string, host: string, ...command: string[]) =>
    cluster.sherd(...command, "--url", host, "--ca", files.ca, "--user", user, "--password", password);
  const put = async (user: string, password: string, host: string = HOSTS.b) =>
    (await as(user, password, host, "put", "key", "value")).output;
  const first = await cluster.start(() => [...tls, "--require-pass", "old"]);
  await Promise.all([first.a.signal("SIGTERM"), first.b.signal("SIGTERM")]);
  // Node b still has the old setting, as in the middle of a rolling restart.
  await cluster.start((name) => [...tls, "--require-pass", name === "a" ? "new" : "old"]);
  await expect.poll(() => put("default", "old"), POLLING).toContain("WRONGPASS");
  expect(await put("default", "new")).toBe("");

  await cluster.send({ ca: files.ca, password: "new" }, "ACL SETUSER guest on nopass ~* +@all");
  expect(await put("guest", "any", HOSTS.a)).toContain("WRONGPASS");
  expect((await as("default", "new", HOSTS.a, "status")).output).toContain("nobody can log in as a user that");
});
