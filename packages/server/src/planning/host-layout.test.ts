import { expect, test } from "vitest";
import { layOutNodes } from "./host-layout.ts";

test.for([
  [1, "node-1 node-1-2 node-1-3"],
  [2, "node-1-1 node-1-2 node-1-3"],
] as const)("a host that starts with %i nodes keeps its names' pattern through two extensions", ([first, names]) => {
  const planned = layOutNodes([], [{ name: "node-1", host: "10.0.0.1" }], { nodesPerHost: first });
  const nodes = layOutNodes(layOutNodes(planned, [], { nodesPerHost: 2 }), [], { nodesPerHost: 3 });
  expect(nodes.map(({ name }) => name).join(" ")).toBe(names);
});
