import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { expectWrites, RELEASES_IN_CI, recorded, testKilledReleases } from "../harness/killed-releases.ts";
import { levelOf } from "../harness/released.ts";

testKilledReleases(RELEASES_IN_CI);

/** The names and hashes of the WAL's segments. */
const segmentsIn = (directory: string): string[] =>
  readdirSync(join(directory, "log"))
    .filter((name) => name !== "position")
    .map(
      (name) =>
        `${name} ${createHash("sha1")
          .update(readFileSync(join(directory, "log", name)))
          .digest("hex")}`,
    );

test("an old cluster answers LOADING and keeps its level until its missing node is named, which may still return", async () => {
  const release = "0.5.0";
  const { cluster, acknowledged, cli, admin, read, call, levelIn } = await recorded(release);
  const present = ["node-1", "node-2"];
  const starts = present.map((name) => cluster.spawn(name).ready);
  const status = async (): Promise<string> => (await cli("status")).output;
  await expect.poll(status).toContain("stop any older version on node-3, and start this one");
  const segments = present.map((name) => segmentsIn(cluster.dataOf(name)));

  expect(await call("node-1", "GET", "string:1")).toMatch(/^LOADING .* old format level/);
  expect(await call("node-2", "SET", "string:1", "changed")).toMatch(/^LOADING /);
  expect((await cli("cluster", "upgrade", "--finish")).output).toContain("node-3 cannot be reached");
  // No other advice contradicts that.
  expect(await status()).not.toMatch(/WARNING: The upgrade|cluster recover/);
  expect((await cli("cluster", "replace", "node-3")).output).toContain("--finish --without NAME");
  expect(present.map(levelIn)).toEqual(present.map(() => levelOf(release)));
  expect(present.map((name) => segmentsIn(cluster.dataOf(name)))).toEqual(segments);

  await admin("upgrade", "--finish", "--without", "node-3");
  await Promise.all(starts);
  const found = await read("node-2");
  expectWrites(found, acknowledged);

  await cluster.start("node-3");
  await admin("verify");
  expect(await read("node-3")).toEqual(found);
});

test.each(["0.2.0", "0.7.0"] as const)("the only survivor of %s is opened, and then recovered", async (release) => {
  const { cluster, acknowledged, cli, admin, read, call } = await recorded(release);
  cluster.spawn("node-1").ready.catch(() => undefined);
  await expect.poll(async () => (await cli("status")).output).toContain("on node-2, node-3, and start");
  const recover = ["recover", "--lost", "node-2,node-3", "--yes"];
  const early = await cli("cluster", ...recover);
  expect([early.code, early.output]).toEqual([1, expect.stringContaining("--finish --without NAME")]);

  const opened = await cli("cluster", "upgrade", "--finish", "--without", "node-2", "--without", "node-3");
  expect([opened.code, opened.output]).toEqual([1, expect.stringContaining("cluster recover")]);
  await admin(...recover);
  await expect.poll(() => call("node-1", "GET", "string:1")).toBe("1");
  expectWrites(await read("node-1"), acknowledged);
});
