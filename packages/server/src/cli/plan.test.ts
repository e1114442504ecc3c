import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type ClusterFile, checkClusterFile, parseClusterFile } from "../planning/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { register } from "./plan.ts";
import { runCli } from "./testing/run-cli.ts";

test("plan gives consecutive ports to nodes on the same host", async () => {
  const { code, out, err } = await runCli(register, ["plan", "--nodes", "a=10.0.0.1,b=10.0.0.2,c=10.0.0.1,d=10.0.0.1"]);
  expect({ code, err }).toEqual({ code: 0, err: expect.stringContaining("slower") });
  const { nodes, replicas } = parseClusterFile(out, "printed");
  expect(replicas).toBe(3);
  expect(nodes.map(({ name, host, respPort, httpPort }) => [name, host, respPort, httpPort])).toEqual([
    ["a", "10.0.0.1", 6379, 7080],
    ["b", "10.0.0.2", 6379, 7080],
    ["c", "10.0.0.1", 6380, 7081],
    ["d", "10.0.0.1", 6381, 7082],
  ]);
});

test("plan rejects a duplicate node name", async () => {
  const { code, err } = await runCli(register, ["plan", "--nodes", "a=127.0.0.1,a=127.0.0.1"]);
  expect(code).toBe(2);
  expect(err).toContain("the node name a is used twice");
});

const ABC = "a=10.0.0.1,b=10.0.0.2,c=10.0.0.3";
const NINE = [1, 2, 3].flatMap((host) => [1, 2, 3].map((at) => ({ name: `h${host}-${at}`, host: `10.0.0.${host}` })));

async function plan(...flags: string[]): Promise<ClusterFile> {
  const { code, out, err } = await runCli(register, ["plan", ...flags]);
  expect({ code, err }).toEqual({
    code: 0,
    err: expect.stringMatching(/^(For programs that .*\n)?(warning: With several shards.*\n.*\n)?$/),
  });
  return parseClusterFile(out, "printed");
}

/** Returns the nodes on which the meta group and each shard start. */
function groupsOf(file: ClusterFile) {
  const { nodes, metaReplicas, shards } = bootstrapPlan(file);
  return [metaReplicas, ...shards.map(({ replicas }) => replicas)].map((group) =>
    group.flatMap(({ node }) => nodes.get(node) ?? []),
  );
}

test.for([
  ["--nodes", NINE.map(({ name, host }) => `${name}=${host}`).join(","), "--shards", "18"],
  ["--nodes", ABC, "--nodes-per-host", "4"],
  ["--nodes", ABC, "--nodes-per-host", "22"],
  ["--nodes", `${ABC},d=fd00::4`, "--nodes-per-host", "3", "--shards", "1500"],
])("no host has two replicas of a group, and the nodes are used evenly: %s %s %s %s", async (flags) => {
  const file = await plan(...flags);
  const groups = groupsOf(file);
  expect(new Set(groups.map((group) => group.length))).toEqual(new Set([3]));
  expect(groups.filter((group) => new Set(group.map(({ addresses }) => addresses.host)).size < 3)).toEqual([]);
  const counts = file.nodes.map(
    ({ name }) =>
      groups
        .slice(1)
        .flat()
        .filter((node) => node.name === name).length,
  );
  expect(new Set(counts)).toEqual(new Set([(3 * file.shards) / file.nodes.length]));
});

test.for([
  [1, "--replicas", "3"],
  [5, "--preset", "cluster"],
  [1, "--shards", "recommended"],
  [3, "--shards", "recommended", "--replicas", "1"],
  [4, "--nodes-per-host", "4"],
  [1, "--preset", "redis"],
  [7, "--preset", "redis", "--shards", "7"],
] as const)("three hosts get %i shards with the flags %s %s", async ([shards, ...flags]) => {
  expect((await plan("--nodes", ABC, ...flags)).shards).toBe(shards);
});

test.each([
  ["--preset redis", /^$/],
  ["--preset redis --nodes-per-host 2", /^warning: .* slower .*\n.*`--ordered-pipelines slot`, which gives up .*\n$/],
  ["--preset cluster --shards 1", /^$/],
  ["--preset cluster", /^warning: .* in any order.*\n`CONFIG SET ordered-pipelines yes` .*\n$/],
])("plan %s warns in two lines if there are several shards", async (flags, warning) => {
  expect((await runCli(register, ["plan", "--nodes", ABC, ...flags.split(" ")])).err).toMatch(warning);
});

test("the preset cluster writes no field, and a file that names it has the same id as one without", async () => {
  const { out } = await runCli(register, ["plan", "--nodes", ABC, "--preset", "cluster"]);
  expect(out).not.toContain("preset");
  const named = checkClusterFile({ ...JSON.parse(out), preset: "cluster" }, "edited");
  expect(bootstrapPlan(named)).toEqual(bootstrapPlan(parseClusterFile(out, "printed")));
});

test("shards on separate hosts start in copysets", async () => {
  const file = await plan("--nodes", `${ABC},d=10.0.0.4,e=10.0.0.5,f=10.0.0.6`, "--shards", "12");
  const sets = groupsOf(file)
    .slice(1)
    .map((group) =>
      group
        .map(({ name }) => name)
        .sort()
        .join(""),
    );
  expect(new Set(sets)).toEqual(new Set(["abc", "def"]));
});

test("every shard starts in three zones", async () => {
  const file = await plan("--nodes", `${ABC},d=10.0.0.4`, "--zones", "x,x,y,z");
  for (const group of groupsOf(file)) expect(group.map(({ zone }) => zone ?? "").sort()).toEqual(["x", "y", "z"]);
});

test("the assignment is part of the cluster's identity, and the labels are not", async () => {
  const file = await plan("--nodes", ABC, "--nodes-per-host", "2");
  const { clusterId, shards } = bootstrapPlan(file);
  const nodes = file.nodes.map((node) => ({ ...node, machine: "other" }));
  expect(bootstrapPlan({ ...file, nodes })).toMatchObject({ clusterId, shards });
  expect(bootstrapPlan({ ...file, assignment: undefined }).clusterId).not.toBe(clusterId);
  const edited = (edit: Partial<ClusterFile>) => () => checkClusterFile({ ...file, ...edit }, "edited");
  expect(edited({ replicas: 2 })).toThrow("assignment.shards[0]: the list must have one node for each of 2 replicas");
  expect(edited({ nodes: nodes.slice(1) })).toThrow("a-1 is not one of the initial nodes");
  expect(edited({ nodes: nodes.map((node) => ({ ...node, zone: node.name })) })).toThrow("need the same zone");
});

test("a file of 0.4.0 keeps its identity and assignment, also when it is extended", async () => {
  const nodes = (await plan("--nodes", `${ABC},d=10.0.0.1`)).nodes.map((node) => ({ ...node, machine: undefined }));
  const old = { cluster: "a".repeat(40), shards: 3, replicas: 3, nodes };
  // These results are those of release 0.4.0.
  expect(bootstrapPlan(old).clusterId).toBe("f2a3a01d65b6beaba0ac296b1062144f5bf6576f");
  expect(groupsOf(old).map((group) => group.map(({ name }) => name).join(""))).toEqual(["bcd", "abc", "dab", "cda"]);

  const directory = mkdtempSync(join(tmpdir(), "sherd-plan-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "cluster.json");
  writeFileSync(path, JSON.stringify(old));
  const file = await plan("--extend", path, "--nodes-per-host", "2", "--nodes", "e=10.0.0.5");
  expect(bootstrapPlan(file)).toStrictEqual(bootstrapPlan(old));
  expect(file.nodes.map(({ machine }) => machine)).toEqual(file.nodes.map(({ host }) => host));
  expect(file.nodes.filter(({ joined }) => joined).map(({ name, respPort }) => `${name} ${respPort}`)).toEqual([
    "b-2 6380",
    "c-2 6380",
    "e-1 6379",
    "e-2 6380",
  ]);
});

test.for([
  ["needs --nodes"],
  ["one zone per host", "--nodes", ABC, "--zones", "x,y"],
  ["the limit is 256", "--nodes", ABC, "--nodes-per-host", "86"],
  ["name each host once", "--nodes", `${ABC},d=10.0.0.1`, "--nodes-per-host", "2"],
])("plan refuses with the message: %s", async ([message = "", ...flags]) => {
  expect(await runCli(register, ["plan", ...flags])).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});
