import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, test } from "vitest";
import { SherdError } from "../core/base/index.ts";
import { savedWays } from "../platform/testing/saved-ways.ts";
import { textOf } from "../platform/text-file.ts";
import {
  addressesOf,
  DEFAULT_PORTS,
  formatClusterFile,
  nodeOfFile,
  parseClusterFile,
  readClusterFile,
} from "./cluster-file.ts";
import { YamlText } from "./yaml-text.ts";

const CLUSTER = "a".repeat(40);
const three = {
  cluster: CLUSTER,
  shards: 5,
  replicas: 3,
  nodes: [
    { name: "a", host: "10.0.0.1" },
    { name: "b", host: "10.0.0.2", respPort: 7001 },
    { name: "c", host: "db-3.example.org" },
  ],
};
const parse = (value: unknown) => parseClusterFile(JSON.stringify(value), "cluster.json");

function refusal(action: () => unknown): SherdError {
  try {
    action();
  } catch (error) {
    expect(error).toBeInstanceOf(SherdError);
    return error as SherdError;
  }
  throw new Error("nothing was refused");
}

test("ports are optional", () => {
  const file = parse(three);
  expect(addressesOf(nodeOfFile(file, "a", "cluster.json"))).toEqual({ host: "10.0.0.1", ...DEFAULT_PORTS });
  expect(nodeOfFile(file, "b", "cluster.json").respPort).toBe(7001);
});

test("a formatted file parses to the same value", () => {
  const file = parse(three);
  expect(parseClusterFile(formatClusterFile(file), "again")).toEqual(file);
});

test.each([
  ["not JSON", "{", /cluster\.json:1:2: invalid JSON/],
  ["no cluster id", { ...three, cluster: "x" }, /cluster: 40 lower-case hex digits/],
  ["a typing error", { ...three, shard: 5 }, /shard/],
  ["no shards", { ...three, shards: 0 }, /shards: /],
  ["more shards than a node may hold", { ...three, shards: 16_384 }, /shards: a node would hold 16385 replicas/],
  ["too few nodes", { ...three, replicas: 4 }, /replicas: 4 replicas need 4 nodes, but there are only 3/],
  ["no nodes", { ...three, nodes: [] }, /nodes: /],
  ["a bad port", { ...three, nodes: [{ name: "a", host: "h", grpcPort: 70_000 }] }, /nodes\[0\]\.grpcPort: /],
  ["a name with a slash", { ...three, nodes: [{ name: "../a", host: "h" }] }, /nodes\[0\]\.name: 1 to 63 letters/],
  ["a long name", { ...three, nodes: [{ name: "a".repeat(64), host: "h" }] }, /nodes\[0\]\.name: 1 to 63 letters/],
  ["a long host", { ...three, nodes: [{ name: "a", host: "h".repeat(254) }] }, /nodes\[0\]\.host: at most 253/],
  ["a host with a space", { ...three, nodes: [{ name: "a", host: "h h" }] }, /nodes\[0\]\.host: a host name/],
  [
    "a host with a port",
    { ...three, nodes: [{ name: "a", host: "10.0.0.1:6379" }] },
    /nodes\[0\]\.host: .*without a port/,
  ],
  ["no host", { ...three, nodes: [{ name: "a", host: "" }] }, /nodes\[0\]\.host: a host name/],
  ["a wildcard host", { ...three, nodes: [{ name: "a", host: "0.0.0.0" }] }, /nodes\[0\]\.host: an address that/],
  [
    "two nodes of one name",
    { ...three, nodes: [...three.nodes, { name: "a", host: "10.0.0.9" }] },
    /nodes\[3\]\.name: the node name a is used twice/,
  ],
  [
    "two nodes on one address",
    { ...three, nodes: [...three.nodes, { name: "d", host: "10.0.0.1", grpcPort: 6379 }] },
    /nodes\[3\]\.grpcPort: 10\.0\.0\.1:6379 is already/,
  ],
])("refuses %s and names the place", (_, value, message) => {
  const error = refusal(() =>
    parseClusterFile(typeof value === "string" ? value : JSON.stringify(value), "cluster.json"),
  );
  expect(error.code).toBe("SHERD_CLUSTER_FILE");
  expect(error.detail).toMatch(message);
  expect(error.detail).toContain("cluster.json");
});

test("a cluster file works in every encoding and with any line endings", () => {
  const text = formatClusterFile(parse(three));
  for (const [way, bytes] of savedWays(text)) {
    expect(parseClusterFile(textOf(bytes, { from: "cluster.json", code: "SHERD_CLUSTER_FILE" }), way)).toEqual(
      parse(three),
    );
  }
});

test("property: valid JSON parses as it does with JSON.parse", () => {
  fc.assert(
    fc.property(
      fc.jsonValue({ stringUnit: "binary", maxDepth: 2 }),
      fc.constantFrom(undefined, 2, "\t"),
      (value, indent) => {
        const text = JSON.stringify({ value, list: [value] }, undefined, indent);
        const { problems, document } = new YamlText(text, "a.json", "JSON");
        expect(problems).toEqual([]);
        expect(JSON.stringify(document.toJS())).toBe(JSON.stringify(JSON.parse(text)));
      },
    ),
  );
});

test.each([
  ["// ours\n{}", "1:1: invalid JSON (tag resolve failed)"],
  ['{\n  // ours\n  "shards": 5\n}', "2:3: invalid JSON (tag resolve failed)"],
  ['{\n  "cluster": "a,\n  "shards": 5\n}', "2:14: invalid JSON (multiline implicit key)"],
  ['{\n  "cluster": "a', "2:16: invalid JSON (missing char)"],
  ['{ "shards": 5', "1:14: invalid JSON (missing char)"],
])("%j is rejected with its position", (text, message) => {
  expect(refusal(() => parseClusterFile(text, "cluster.json")).detail).toBe(
    `cluster.json:${message}: check its commas, brackets and double quotes, and remove any comments.`,
  );
});

test("an empty file is rejected", () => {
  expect(refusal(() => parseClusterFile("", "a.json")).detail).toBe("a.json:1:1: invalid JSON: the file is empty.");
});

test("an invalid value is reported with its line and any invisible character", () => {
  const text = formatClusterFile(parse(three)).replace('"10.0.0.2"', '"10.0.0.2\u00a0"');
  expect(refusal(() => parseClusterFile(text, "cluster.json")).detail).toMatch(
    /^cluster\.json:7:24: nodes\[1\]\.host: .* \(its character 9 is U\+00A0, which cannot be seen\)\.$/,
  );
});

test("the error for an unknown node lists the nodes of the file", () => {
  expect(refusal(() => nodeOfFile(parse(three), "z", "cluster.json")).detail).toBe(
    "cluster.json has no node called z; it has a, b, c.",
  );
});

test("the error for an unreadable file names its path", () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  try {
    const path = join(directory, "cluster.json");
    expect(refusal(() => readClusterFile(path)).detail).toContain(`${path} cannot be read`);
    writeFileSync(path, JSON.stringify(three));
    expect(readClusterFile(path).nodes).toHaveLength(3);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
