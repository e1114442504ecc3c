import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { FaultyBuild, sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { waitUntilHealthy } from "../harness/members.ts";
import { verify } from "../harness/verify.ts";

test("a replica that has computed 26 instead of 25 is found and rebuilt, and stays listed until acknowledged", async () => {
  const faulty = new FaultyBuild({ command: "incrby", key: "balance", effect: "wrong-sum" });
  onTestFinished(() => faulty.dispose());
  const cluster = await TestCluster.start({
    shards: 1,
    fixedLeaders: true,
    cli: (name) => (name === "node-1" ? faulty.cli : undefined),
  });
  const { host, respPort: port, httpPort } = cluster.node("node-1");
  const redis = new Redis({ host, port });
  onTestFinished(() => redis.disconnect());
  const get = async (path: string): Promise<string> => (await fetch(`http://${host}:${httpPort}${path}`)).text();
  const [backups, exported] = [join(cluster.directory, "backups"), join(cluster.directory, "keys.jsonl")];
  const backUp = () => sherd("backup", backups, "--keep", "1", "--port", `${port}`);
  const exportKeys = () => sherd("export", exported, "--port", `${port}`);
  expect([await backUp(), await exportKeys()]).toMatchObject([{ code: 0 }, { code: 0 }]);
  const [goodBackups, goodExport] = [readdirSync(backups), readFileSync(exported, "utf8")];
  await redis.incrby("balance", 25);

  const found = await verify(cluster);
  expect(found.output).toMatch(
    /shard 1 had differing rows on node-1, so it is rebuilt.*\n {2}key "balance" in database 0/,
  );
  expect(found.code).toBe(1);
  const file = /mismatches\/\S+/.exec(found.output)?.[0] as string;
  const saved = () =>
    cluster.names.map((name): unknown => JSON.parse(readFileSync(join(cluster.dataOf(name), file), "utf8")));
  await expect.poll(saved).toMatchObject(["26", "25", "25"].map((value) => ({ key: "balance", value })));
  await cluster.awaitPropagation();
  await waitUntilHealthy(cluster);
  await expect.poll(() => cluster.status()).toMatchObject({ rebalancing: false });
  expect(await redis.get("balance")).toBe("25");

  await expect.poll(() => get("/metrics")).toMatch(/^sherd_replica_mismatches 1$/m);
  expect(await get("/status")).not.toContain("balance");
  expect((await cluster.status()).comparison?.mismatches).toMatchObject([{ outcome: "rebuilt", nodes: ["node-1"] }]);
  const doubted = { code: 1, output: expect.stringMatching(/may have wrong values.*--acknowledge.*\.doubtful/s) };
  expect([await backUp(), await exportKeys()]).toEqual([doubted, doubted]);
  expect(readdirSync(backups)).toEqual(expect.arrayContaining(goodBackups));
  expect(readFileSync(exported, "utf8")).toBe(goodExport);
  expect(readFileSync(`${exported}.doubtful`, "utf8")).toContain("balance");
  const doubtful = join(backups, readdirSync(backups).find((name) => name.endsWith(".doubtful")) ?? "");
  expect(await sherd("restore", doubtful, "--output", "-")).toEqual({
    code: 0,
    output: expect.stringContaining("balance"),
  });

  expect(await verify(cluster, "--acknowledge")).toMatchObject({ code: 0 });
  expect(await verify(cluster)).toMatchObject({ code: 0, output: expect.stringContaining("2 of 2 groups") });
  await cluster.awaitPropagation();
  expect([await backUp(), await exportKeys()]).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect((await cluster.status()).comparison).toEqual({ lastCompleteAtMs: expect.any(Number), mismatches: [] });
  await expect.poll(() => get("/metrics")).toMatch(/^sherd_replica_check_age_seconds \d/m);
  const logs = () => cluster.names.map((name) => cluster.log(name)).join("");
  for (const kind of ["mismatch", "replica-rebuilt", "mismatch-acknowledged"])
    await expect.poll(logs).toContain(`"${kind}"`);
});
