import { expect, test } from "vitest";
import { FAULT_KINDS } from "./faults/index.ts";
import { parseOptions } from "./options.ts";

test("the defaults are all faults, three nodes and a random seed", () => {
  expect(parseOptions([])).toMatchObject({ minutes: 5, faults: FAULT_KINDS, nodes: 3, replicas: 3 });
  const shapes = ["0", "1", "2", "3"].map((seed) => parseOptions(["--seed", seed]));
  expect(shapes.map(({ preset, shards }) => `${preset} ${shards}`)).toEqual([
    "redis 1",
    "redis 5",
    "redis 1",
    "cluster 5",
  ]);
  expect(parseOptions([]).seed).not.toBe(parseOptions([]).seed);
});

test("by default every node has a replica of every shard", () => {
  expect(parseOptions(["--nodes", "5"]).replicas).toBe(5);
  expect(parseOptions(["--nodes", "5", "--replicas", "3"]).replicas).toBe(3);
});

test.each([
  [["--faults", "kill,flood"]],
  [["--minutes", "0"]],
  [["--minutes", "soon"]],
  [["--seed", "-1"]],
  [["--nodes", "3", "--replicas", "4"]],
  [["--unknown"]],
])("%j is refused", (args) => {
  expect(() => parseOptions(args)).toThrow(/--/);
});
