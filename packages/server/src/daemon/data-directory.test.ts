import { spawnSync } from "node:child_process";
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

/** Root reads every directory unless it gives up these capabilities. Some builds of Node refuse to change the user instead. */
const UNPRIVILEGED = process.geteuid?.() === 0 ? ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] : [];
const OPEN_EACH = `
  import { throws } from "node:assert";
  import { readdirSync } from "node:fs";
  const { openDataDirectory } = await import("${new URL("data-directory.ts", import.meta.url).href}");
  for (const { path, found } of JSON.parse(process.argv[1])) {
    throws(() => readdirSync(found), { code: "EACCES" });
    const directory = await openDataDirectory(path, ${JSON.stringify(FILE)}, "a");
    directory.recordAdmission("${"b".repeat(40)}");
    await directory.release();
  }`;

test("an unreadable lost+found in DATA, DATA/log or DATA/store is accepted and kept", () => {
  const places = ["", "log", "store"].map((folder) => {
    const path = mkdtempSync(join(tmpdir(), "sherd-"));
    const found = join(path, folder, "lost+found");
    mkdirSync(found, { recursive: true });
    chmodSync(found, 0);
    onTestFinished(() => {
      chmodSync(found, 0o700);
      rmSync(path, { recursive: true });
    });
    return { path, found };
  });
  const sources = new URL("../../../../scripts/sources/register.mjs", import.meta.url).href;
  const node = [process.execPath, "--import", sources, "--input-type=module", "--eval", OPEN_EACH];
  const [program, ...args] = [...UNPRIVILEGED, ...node, JSON.stringify(places)];
  const { status, stderr } = spawnSync(program as string, args, { encoding: "utf8" });
  expect(status, stderr).toBe(0);
  for (const { found } of places) expect(existsSync(found)).toBe(true);
});
