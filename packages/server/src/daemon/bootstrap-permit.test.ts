import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkClusterFile, clusterIdOf } from "../planning/cluster-file.ts";
import { removeBootstrapPermit } from "./bootstrap-permit.ts";
import { bootstrapEvidence } from "./earlier-bootstrap.ts";

const FILE = checkClusterFile(
  { cluster: "a".repeat(40), begun: true, shards: 1, replicas: 1, nodes: [{ name: "a", host: "127.0.0.1" }] },
  "the test",
);
const PERMIT = `new-cluster-${FILE.cluster}`;
const FOREIGN = `new-cluster-${"b".repeat(40)}`;

function directoryWith(names: readonly string[]): string {
  const data = mkdtempSync(join(tmpdir(), "sherd-permit-"));
  onTestFinished(() => rmSync(data, { recursive: true }));
  for (const name of names) writeFileSync(join(data, name), "");
  return data;
}

test.for([
  ["no permit", [], false],
  ["its permit", [PERMIT], true],
  ["another cluster's permit", [FOREIGN], false],
  ["its permit and a membership marker", [PERMIT, `changed-${clusterIdOf(FILE)}`], false],
] as const)("whether a node with %s may bootstrap", ([, names, may]) => {
  expect(bootstrapEvidence(FILE, { data: directoryWith(names) }) === undefined).toBe(may);
});

test("a node removes only its own permit", () => {
  const data = directoryWith([PERMIT, FOREIGN]);
  removeBootstrapPermit(data, FILE);
  expect(readdirSync(data)).toEqual([FOREIGN]);
});

test("a permit that cannot be removed stops the node", () => {
  const data = directoryWith([]);
  mkdirSync(join(data, PERMIT));
  expect(() => removeBootstrapPermit(data, FILE)).toThrow(/SHERD_DATA_OWNER.*cannot be removed/);
});
