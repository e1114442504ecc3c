import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkClusterFile, clusterIdOf, formatClusterFile } from "../planning/cluster-file.ts";
import { grantBootstrapPermit, removeBootstrapPermit } from "./bootstrap-permit.ts";
import { adviceWithoutCluster, bootstrapEvidence } from "./earlier-bootstrap.ts";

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

test.for([
  [-0.01, "has passed"],
  [1, undefined],
  [25, "more than 24 hours ahead"],
] as const)("a deadline in %d hours is read from the present cluster file", ([hours, refusal]) => {
  const data = directoryWith([]);
  const places = { data, clusterFile: join(data, "cluster.json") };
  const bootstrapUntil = new Date(Date.now() + hours * 3_600_000).toISOString();
  writeFileSync(places.clusterFile, formatClusterFile({ ...FILE, bootstrapUntil }));
  expect(bootstrapEvidence(FILE, places)).toEqual(refusal && expect.stringContaining(refusal));
  for (const text of ["{", formatClusterFile({ ...FILE, cluster: "b".repeat(40), bootstrapUntil })]) {
    writeFileSync(places.clusterFile, text);
    expect(bootstrapEvidence({ ...FILE, bootstrapUntil }, places)).toContain("has no permit");
  }
});

test("a permit is advised only where it can be given", () => {
  const adviceIn = (names: readonly string[]) => adviceWithoutCluster(FILE, { data: directoryWith(names) });
  expect(adviceIn([])).toContain("sherd permit");
  expect(adviceIn([`changed-${clusterIdOf(FILE)}`])).not.toContain("sherd permit");
});

test("a permit can be given twice, and before the data directory exists", () => {
  const data = join(directoryWith([]), "new");
  for (let times = 0; times < 2; times++) grantBootstrapPermit(data, FILE);
  expect(readdirSync(data)).toEqual([PERMIT]);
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
