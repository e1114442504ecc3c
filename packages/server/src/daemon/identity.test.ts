import * as fs from "node:fs";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { LEVEL_NEWEST, nodeId, SherdError } from "../core/base/index.ts";
import { NEW_DIRECTORY } from "../core/replication/cluster/index.ts";
import { type ClusterFile, checkClusterFile } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import type { FileSystem } from "./durable-file.ts";
import { checkForeign, checkNotOutdated, type Identity, openIdentity, writeIdentity } from "./identity.ts";

const file = checkClusterFile(
  {
    cluster: "b".repeat(40),
    shards: 5,
    replicas: 3,
    nodes: [1, 2, 3].map((n) => ({ name: `node-${n}`, host: `127.0.0.${n}` })),
  },
  "test",
);

let root: string;
let path: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "sherd-"));
  path = join(root, "data", "node-1");
});
afterEach(() => rmSync(root, { recursive: true }));

const open = (name = "node-1", cluster: ClusterFile = file, disk: FileSystem = fs): Identity => {
  checkForeign(path, disk);
  return openIdentity(path, cluster, name, disk);
};

function refusal(action: () => unknown): SherdError {
  try {
    action();
  } catch (error) {
    expect(error).toBeInstanceOf(SherdError);
    return error as SherdError;
  }
  throw new Error("nothing was refused");
}

class Crash extends Error {}

/** Uses real files, and simulates a crash before call number `at`. */
function crashingBefore(at: number): { disk: FileSystem; calls: string[] } {
  const calls: string[] = [];
  const disk = new Proxy(fs, {
    get(target, name) {
      const real = Reflect.get(target, name);
      return (...args: unknown[]) => {
        if (calls.length === at) throw new Crash(String(name));
        calls.push(String(name));
        return Reflect.apply(real, target, args);
      };
    },
  });
  return { disk, calls };
}

test("a new directory is created, and reopened with a higher boot counter", () => {
  const first = open();
  expect(readdirSync(path).sort()).toEqual(["identity.json", "log", "logs", "store"]);
  expect(first.plan).toEqual(bootstrapPlan(file));
  const second = open();
  expect(second).toEqual({ ...first, bootCounter: 2, starts: [...first.starts, expect.any(Number)] });
  expect(open().bootCounter).toBe(3);
});

test.each([
  ["", "SHERD_DATA_OLDER_COPY"],
  ["SHERD_DATA_COPIED", "SHERD_DATA_COPIED"],
])("a refused directory with the marker %j keeps failing with %s", (marker, code) => {
  open();
  writeFileSync(join(path, "outdated"), marker);
  expect(refusal(() => checkNotOutdated(path)).code).toBe(code);
});

test("creation resumes at the next start after a crash at any file system call", () => {
  let interrupted = 0;
  for (let at = 0; ; at += 1) {
    rmSync(join(root, "data"), { recursive: true, force: true });
    const { disk } = crashingBefore(at);
    try {
      open("node-1", file, disk);
      break;
    } catch (error) {
      expect(error).toBeInstanceOf(Crash);
      interrupted += 1;
    }
    const continued = open();
    expect(continued.plan).toEqual(bootstrapPlan(file));
    expect(open().directory).toBe(continued.directory);
  }
  expect(interrupted).toBeGreaterThan(20);
});

test("a crash at any file system call of a start keeps the directory, and no boot counter is used twice", () => {
  const first = open();
  let at = 0;
  let used = first.bootCounter as number;
  for (; ; at += 1) {
    const { disk } = crashingBefore(at);
    try {
      expect(open("node-1", file, disk).bootCounter).toBeGreaterThan(used);
      break;
    } catch (error) {
      expect(error).toBeInstanceOf(Crash);
    }
    const next = open();
    expect(next.bootCounter).toBeGreaterThan(used);
    used = next.bootCounter;
    expect(next.directory).toBe(first.directory);
  }
  expect(at).toBeGreaterThan(8);
});

test("the identity is synced before its rename, and the directory is synced before the node continues", () => {
  open();
  const { disk, calls } = crashingBefore(Number.POSITIVE_INFINITY);
  open("node-1", file, disk);
  const written = calls.slice(calls.indexOf("writeSync"));
  expect(written).toEqual(["writeSync", "fsyncSync", "closeSync", "renameSync", "openSync", "fsyncSync", "closeSync"]);
});

test("another cluster's directory is refused", () => {
  open();
  const other = { ...file, cluster: "c".repeat(40) };
  expect(refusal(() => open("node-1", other)).code).toBe("SHERD_DATA_OTHER_CLUSTER");
});

test("another node's directory is refused", () => {
  open();
  const error = refusal(() => open("node-2"));
  expect(error.code).toBe("SHERD_DATA_OTHER_NODE");
  expect(error.detail).toBe(`${path} belongs to node-1, not to node-2.`);
});

test.each([
  ["shards", { ...file, shards: 6 }, /bootstrapped with 5 shards with 3 replicas .* now says 6 with 3/],
  ["replicas", { ...file, replicas: 1 }, /now says 5 with 1/],
  ["nodes", { ...file, replicas: 3, nodes: [...file.nodes, { ...file.nodes[0], name: "node-4" }] }, /node-4/],
])("changed %s in the file are refused", (_, changed, message) => {
  open();
  const error = refusal(() => open("node-1", changed as ClusterFile));
  expect(error.code).toBe("SHERD_CLUSTER_FILE");
  expect(error.detail).toMatch(message);
});

test("addresses in the file may change, and the stored plan is kept", () => {
  const first = open();
  const moved = { ...file, nodes: file.nodes.map((node) => ({ ...node, host: "10.1.1.1", peerPort: 9000 })) };
  expect(open("node-1", moved).plan).toEqual(first.plan);
});

test("the error for an unknown format has both versions, and the error for a corrupt identity has its path", () => {
  open();
  const identityPath = join(path, "identity.json");
  const text = readFileSync(identityPath, "utf8");
  writeFileSync(identityPath, JSON.stringify({ format: LEVEL_NEWEST + 1, anything: true }));
  const other = refusal(open);
  expect(other.code).toBe("SHERD_DATA_FORMAT");
  expect(other.detail).toBe(
    `${identityPath} has format ${LEVEL_NEWEST + 1}; this version reads formats 1 to ${LEVEL_NEWEST}.`,
  );
  for (const damaged of ["", text.slice(0, 200), "{}", text.replace('"bootCounter": 1', '"bootCounter": -1')]) {
    writeFileSync(identityPath, damaged);
    const error = refusal(open);
    expect(error.code).toBe("SHERD_DATA_FORMAT");
    expect(error.detail).toContain(`${identityPath} is corrupt`);
    expect(readFileSync(identityPath, "utf8")).toBe(damaged);
  }
});

test("a directory is marked with the newest level from the start, so that older versions refuse it", () => {
  expect(open().levels).toEqual(NEW_DIRECTORY);
  expect(JSON.parse(readFileSync(join(path, "identity.json"), "utf8"))).toMatchObject({
    format: LEVEL_NEWEST,
    least: 1,
  });
});

test("a directory of an older version keeps that version's layout until its level is raised", () => {
  const { levels: _, ...first } = open();
  const identityPath = join(path, "identity.json");
  const fields = ["format", "cluster", "node", "name", "directory", "bootCounter", "plan"];
  const levels = { directoryLevel: 1, minPeerLevel: 1, deadNodes: [] };
  writeIdentity(path, { ...first, levels });
  expect(open()).toEqual({ ...first, bootCounter: 2, starts: [expect.any(Number)], levels });
  expect(Object.keys(JSON.parse(readFileSync(identityPath, "utf8")) as object)).toEqual(fields);
  const finished = { directoryLevel: 2, minPeerLevel: 2, deadNodes: [nodeId("d".repeat(40))] };
  writeIdentity(path, { ...first, levels: finished });
  expect(open().levels).toEqual(finished);
});

test("a directory with foreign files is rejected and left unchanged", () => {
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, "thesis.doc"), "three years of work");
  const error = refusal(open);
  expect(error.code).toBe("SHERD_DATA_FOREIGN_FILE");
  expect(error.detail).toContain("thesis.doc");
  expect(readdirSync(path)).toEqual(["thesis.doc"]);
});

test("a log without an identity is rejected, because a new identity would assign it to another node", () => {
  open();
  writeFileSync(join(path, "log", "0001"), "entries");
  rmSync(join(path, "identity.json"));
  expect(refusal(open).code).toBe("SHERD_DATA_FOREIGN_FILE");
});
