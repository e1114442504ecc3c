import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { FailingCluster } from "../harness/failing-cluster.ts";

test("a command that throws stops only its shard, which serves its data again after a skip", async () => {
  const failing = await FailingCluster.start(1, { command: "append", key: "poison", effect: "throw-after" });
  const { cluster } = failing;
  expect([await failing.call("SET", "a", "kept"), await failing.call("SET", "b", "other")]).toEqual(["OK", "OK"]);
  await failing.call("APPEND", "a", "poison");
  await failing.awaitReady(1);
  expect(failing.exitCodes).toEqual([1, 1]);
  expect(cluster.log("node-1")).toMatch(/Shard 2 failed to apply APPEND at LSN \d+.*planted mistake\\n +at /);
  expect(await failing.call("GET", "a")).toMatch(/CLUSTERDOWN Shard 2 has stopped, because APPEND at LSN/);
  expect(await failing.call("GET", "b")).toBe("other");
  expect(await failing.sherd("wait", "--ready", "--timeout", "30")).toMatchObject({ code: 0 });
  expect(await failing.sherd("wait", "--timeout", "1")).toMatchObject({
    code: 1,
    output: expect.stringContaining("shard 2: has stopped at a failing command"),
  });
  const metrics = await fetch(`http://127.0.0.1:${cluster.firstNode.httpPort}/metrics`);
  expect(await metrics.text()).toMatch(/^sherd_replica_failed_command\{.*shard="2".*\} 1$/m);

  expect(await failing.sherd("cluster", "resume", "--skip", "--yes")).toMatchObject({ code: 0 });
  expect(await failing.call("GET", "a")).toBe("kept");
  const saved = readdirSync(cluster.dataOf("node-1")).find((name) => name.startsWith("skipped-2-"));
  expect(readFileSync(join(cluster.dataOf("node-1"), saved!), "utf8").replaceAll("\r\n", " ")).toBe(
    "*2 $6 SELECT $1 0 *3 $6 APPEND $1 a $6 poison ",
  );
});
