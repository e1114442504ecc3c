import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { clusterId } from "../core/base/index.ts";
import { parseClusterFile } from "../planning/cluster-file.ts";
import { openDataDirectory } from "./data-directory.ts";

const FILE = parseClusterFile(
  JSON.stringify({ cluster: "a".repeat(40), shards: 1, replicas: 1, nodes: [{ name: "a", host: "127.0.0.1" }] }),
  "cluster.json",
);

test("other users of the host cannot read a data directory, unless the administrator allows it", async () => {
  const parent = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const path = join(parent, "a");
  await (await openDataDirectory(path, FILE, "a")).release();
  expect(statSync(path).mode & 0o777).toBe(0o700);
  // An administrator may grant access to a group, for example to collect logs.
  chmodSync(path, 0o750);
  await (await openDataDirectory(path, FILE, "a")).release();
  expect(statSync(path).mode & 0o777).toBe(0o750);
});

test("a node that joins as a new member keeps nothing of its attempt to bootstrap", async () => {
  const parent = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const directory = await openDataDirectory(join(parent, "a"), FILE, "a");
  const leftovers = ["peers", "log/00000001.segment", "store/CURRENT"].map((name) => join(directory.path, name));
  for (const path of leftovers) writeFileSync(path, "");
  directory.recordAdmission(clusterId("b".repeat(40)));
  await directory.release();
  expect(leftovers.filter((path) => existsSync(path))).toEqual([]);
});

test.each(["", "log", "store"])("an unreadable lost+found in DATA/%s is accepted and kept", async (folder) => {
  const path = mkdtempSync(join(tmpdir(), "sherd-"));
  const found = join(path, folder, "lost+found");
  const user = process.geteuid?.() ?? 0;
  onTestFinished(() => {
    process.seteuid?.(user);
    chmodSync(found, 0o700);
    rmSync(path, { recursive: true });
  });
  // Root could read it.
  chmodSync(path, 0o777);
  process.seteuid?.(user || 65_534);
  mkdirSync(found, { recursive: true });
  chmodSync(found, 0);
  const directory = await openDataDirectory(path, FILE, "a");
  directory.recordAdmission(clusterId("b".repeat(40)));
  await directory.release();
  expect(existsSync(found)).toBe(true);
});
