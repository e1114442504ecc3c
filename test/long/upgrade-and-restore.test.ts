import { readdirSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SHERD_CLI, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, contentsOf } from "../harness/contents.ts";
import { Counters } from "../harness/counters.ts";
import { newDirectory } from "../harness/directory.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { run } from "../harness/external-programs.ts";
import { releasedSherd } from "../harness/released.ts";

const DATABASES = [0, 5];
/** The number of exactly-once increments between two steps. */
const BETWEEN = 50;

async function fill({ firstNode: { host, respPort: port } }: TestCluster, database: number): Promise<void> {
  const connection = await RespConnection.open({ host, port });
  onTestFinished(() => connection.destroy());
  await ask(connection, `SELECT ${database}`);
  await writeEveryType(connection, 1_000);
}

/** Backs the cluster up with the given `sherd`, and returns the file and the data that it must contain. */
async function backUp(program: string, { firstNode: { respPort } }: TestCluster) {
  const directory = newDirectory();
  const backup = await run(process.execPath, [program, "backup", directory, "--port", `${respPort}`]);
  expect(backup, backup.output).toMatchObject({ code: 0 });
  expect(await sherd("backup", directory, "--verify")).toMatchObject({ code: 0 });
  const file = join(directory, readdirSync(directory).find((name) => name.endsWith(".gz")) as string);
  return { file, contents: await contentsOf(respPort, DATABASES) };
}

// CI runs this test, so it fails in a clone without history, where the other upgrade tests are skipped.
test("the last release is upgraded under load, and the backups from before and after it are restored", async () => {
  const released = await releasedSherd("0.3.0");
  const upgraded = new Set<string>();
  const cluster = await TestCluster.start({ shards: 2, cli: (name) => (upgraded.has(name) ? undefined : released) });
  await fill(cluster, 0);
  const before = await backUp(released, cluster);
  expect(Object.keys(before.contents).length).toBeGreaterThan(20);

  const counters = new Counters(cluster);
  const at = ["--http-port", `${cluster.firstNode.httpPort}`];
  for (const name of cluster.names) {
    await counters.through(cluster.names.find((other) => other !== name) as string);
    await cluster.process(name).signal(name === "node-2" ? "SIGKILL" : "SIGTERM");
    upgraded.add(name);
    await cluster.start(name);
    expect(await sherd("wait", "--ready", ...at)).toMatchObject({ code: 0 });
    await counters.more(BETWEEN);
  }
  const finish = await sherd("cluster", "upgrade", "--finish", ...at);
  expect(finish).toMatchObject({ code: 0, output: expect.stringMatching(/Format level \d+ is enabled/) });
  await counters.more(BETWEEN);
  await counters.stop();
  expect(counters.wrong).toEqual([]);
  expect(await counters.differences(cluster.connect())).toEqual([]);
  await fill(cluster, 5);
  const after = await backUp(SHERD_CLI, cluster);
  expect(after.contents).toMatchObject(before.contents);

  for (const { file, contents } of [before, after]) {
    const { respPort } = (await TestCluster.start({ nodes: 1, shards: 3 })).firstNode;
    expect(await sherd("import", file, "--port", `${respPort}`)).toMatchObject({ code: 0 });
    expect(await contentsOf(respPort, DATABASES)).toEqual(contents);
  }
});
