import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { askAt, outputOf, startCommand, urlAt } from "../harness/standby.ts";

test("--users warns if the target keeps a password that the source did not have", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const port = cluster.firstNode.respPort;
  const run = (...args: string[]): Promise<string> => outputOf(startCommand(...args, "--users"));
  const [withDefault, withoutDefault] = [join(newDirectory(), "live.jsonl"), join(newDirectory(), "stopped.jsonl")];
  await askAt(port, "ACL SETUSER app on >secret +get");
  await run("export", withDefault, "--url", urlAt(port));
  // Like an archive, a data directory has the user `default` only if that was ever changed.
  await cluster.terminate("node-1");
  await run("export", withoutDefault, "--data", cluster.dataOf("node-1"));
  await cluster.start("node-1");
  expect(await run("import", withDefault, "--url", urlAt(port))).not.toContain("warning");

  await askAt(port, "ACL SETUSER default >own");
  const target = ["--url", `redis://:own@${urlAt(port)}`];
  expect(await run("import", withoutDefault, ...target)).toContain("keeps its own user `default`");
  await expect(askAt(port, "PING")).rejects.toThrow("NOAUTH");
  expect(await run("import", withDefault, ...target)).toContain("keep the target's passwords");
  await expect(askAt(port, "PING")).rejects.toThrow("NOAUTH");
});
