import { readdirSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SHERD_CLI, SherdProcess, sherd } from "@sherd/testkit";
import { isOlderLevel } from "sherd/core/base";
import { expect, onTestFinished } from "vitest";
import { TestArchive } from "./archive.ts";
import { TestCluster } from "./cluster.ts";
import { ask, contentsOf } from "./contents.ts";
import { Counters } from "./counters.ts";
import { newDirectory } from "./directory.ts";
import { writeEveryType } from "./every-type.ts";
import { run } from "./external-programs.ts";
import { LAST_RELEASE, levelOf, releasedSherd } from "./released.ts";
import { expectEqualReplicas } from "./verify.ts";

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

/** Starts the archiver of the given `sherd` on a new directory. */
function follow(program: string, cluster: TestCluster) {
  const directory = newDirectory();
  const archiver = new SherdProcess(
    ["backup", directory, "--follow", "--port", `${cluster.firstNode.respPort}`],
    [],
    program,
  );
  onTestFinished(async () => void (await archiver.signal("SIGKILL")));
  return { directory, archiver, archive: new TestArchive(cluster, directory) };
}

/** Upgrades a cluster of the last release under load, and restores its backups and archives from before and after. */
export async function expectUpgradeAndRestore(): Promise<void> {
  const released = await releasedSherd();
  const upgraded = new Set<string>();
  const cluster = await TestCluster.start({ shards: 2, cli: (name) => (upgraded.has(name) ? undefined : released) });
  // One archiver is replaced before the nodes, as the manual says. The other keeps running the old release.
  const [replaced, forgotten] = [follow(released, cluster), follow(released, cluster)];
  for (const { archiver } of [replaced, forgotten])
    await expect.poll(() => archiver.output, { timeout: 60_000 }).toContain("completed a base");
  const { archive } = replaced;
  await fill(cluster, 0);
  const before = await backUp(released, cluster);
  expect(Object.keys(before.contents).length).toBeGreaterThan(20);
  const earlier = new Date(await archive.caughtUp()).toISOString();
  await replaced.archiver.signal("SIGTERM");
  archive.follow();
  await archive.caughtUp();

  const counters = new Counters(cluster);
  const at = ["--http-port", `${cluster.firstNode.httpPort}`];
  for (const name of cluster.names) {
    await counters.through(cluster.names.find((other) => other !== name) as string);
    await cluster.process(name).signal(name === "node-2" ? "SIGKILL" : "SIGTERM");
    upgraded.add(name);
    await cluster.start(name);
    expect(await sherd("wait", "--ready", ...at)).toMatchObject({ code: 0 });
    await counters.more(BETWEEN);
    if (name === "node-2") await expectEqualReplicas(cluster);
  }
  // Until the upgrade is finished, the old release reads all that the new nodes and the new archiver have written.
  const restoreWithOld = (directory: string) =>
    run(process.execPath, [released, "restore", directory, "--output", join(newDirectory(), "keys.jsonl")]);
  await archive.caughtUp();
  const unfinished = await restoreWithOld(replaced.directory);
  expect(unfinished.code, unfinished.output).toBe(0);
  const finish = await sherd("cluster", "upgrade", "--finish", ...at);
  expect(finish).toMatchObject({ code: 0, output: expect.stringMatching(/Format level \d+ is enabled/) });
  await counters.more(BETWEEN);
  await counters.stop();
  expect(counters.wrong).toEqual([]);
  expect(await counters.differences(cluster.connect())).toEqual([]);
  await fill(cluster, 5);
  const after = await backUp(SHERD_CLI, cluster);
  expect(after.contents).toMatchObject(before.contents);
  await archive.caughtUp();
  const raisesLevel = isOlderLevel(levelOf(LAST_RELEASE));
  if (raisesLevel) {
    const refused = await restoreWithOld(forgotten.directory);
    expect(refused.code).toBe(2);
    expect(refused.output).toContain("which this version does not know");
  }
  for (const { directory } of [replaced, forgotten])
    expect(
      readdirSync(join(directory, "archive")).filter((name) => /^\d+$/.test(name)),
      "the timelines",
    ).toHaveLength(1);

  await expectRestores([
    [SHERD_CLI, ["import", before.file], before],
    [SHERD_CLI, ["import", after.file], after],
    [SHERD_CLI, ["restore", replaced.directory, "--at", earlier], before],
    [SHERD_CLI, ["restore", replaced.directory], after],
    [SHERD_CLI, ["restore", forgotten.directory], after],
    ...(raisesLevel
      ? []
      : [
          [released, ["import", after.file], after] as const,
          [released, ["restore", replaced.directory], after] as const,
        ]),
  ]);
}

type Restore = readonly [program: string, args: readonly string[], expected: { readonly contents: object }];

async function expectRestores(restores: readonly Restore[]): Promise<void> {
  const { host, respPort: port } = (await TestCluster.start({ nodes: 1, shards: 3 })).firstNode;
  const target = await RespConnection.open({ host, port });
  onTestFinished(() => target.destroy());
  for (const [program, args, { contents }] of restores) {
    const { code, output } = await run(process.execPath, [program, ...args, "--port", `${port}`]);
    expect(code, output).toBe(0);
    expect(await contentsOf(port, DATABASES), [program, ...args].join(" ")).toEqual(contents);
    await ask(target, "FLUSHALL");
  }
}
