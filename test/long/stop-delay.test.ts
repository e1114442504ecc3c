/** With `stopWaitSeconds`, nodes that get SIGTERM together take turns, and none waits beyond its limit. */
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

test("two nodes that get SIGTERM at once take turns, and a node waits no longer than its limit", async () => {
  const cluster = await TestCluster.create({ shards: 1 });
  await Promise.all(cluster.names.map((name) => cluster.start(name, "--stop-wait-seconds", "600")));
  const first = await Promise.race(["node-2", "node-3"].map((name) => cluster.terminate(name).then(() => name)));
  const second = first === "node-2" ? "node-3" : "node-2";
  await eventually("the delay", 60_000, () => cluster.log(second).includes(`waits for ${first}`) || undefined);
  const { nodes } = await cluster.status();
  expect(nodes.find(({ name }) => name === second)?.problems).toContainEqual(
    expect.objectContaining({ kind: "stop-delayed" }),
  );
  expect(await ask(await dial(cluster, second), "SET", "key", "value")).toBe('"OK"');

  await cluster.start(first, "--stop-wait-seconds", "1");
  expect(await cluster.process(second).exited).toEqual({ code: 0, signal: null });
  expect(await cluster.terminate(first)).toEqual({ code: 0, signal: null });
  expect(cluster.log(first)).toContain("stops although a quorum may be lost");
  expect(await cluster.terminate("node-1")).toEqual({ code: 0, signal: null });
});
