import { join } from "node:path";
import { SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { eventually } from "../harness/wait.ts";

/** Starts `sherd` and returns the port that `pattern` finds in its output. */
function portOf(args: readonly string[], pattern: RegExp): Promise<string> {
  const child = new SherdProcess(args);
  onTestFinished(async () => void (await child.signal("SIGKILL")));
  return eventually("the port to be printed", 60_000, () => {
    if (!child.running) throw new Error(child.output);
    return pattern.exec(child.output)?.[1];
  });
}

test("sherd node picks a free port for 0, and announces it", async () => {
  const cluster = await TestCluster.create({ nodes: 1, shards: 1, replicas: 1 });
  const file = join(cluster.directory, "cluster.json");
  const args = ["node", "--cluster", file, "--name", "node-1", "--data", cluster.data, "--resp-port", "0"];
  const port = await portOf(args, /listens: resp [\d.]+:(\d+)[^]*is ready/);
  expect(await sherd("set", "a", "1", "--host", cluster.node("node-1").host, "--port", port)).toMatchObject({
    code: 0,
  });
});

test("sherd machine picks a free port for 0", async () => {
  const port = await portOf(["machine", "--storage", newDirectory(), "--port", "0"], /Listening on 127\.0\.0\.1:(\d+)/);
  expect(await sherd("machine", "list", "--machines", `127.0.0.1:${port}`)).toMatchObject({ code: 0 });
});
