import { expect, test } from "vitest";
import { parseClusterFile } from "../daemon/index.ts";
import { register } from "./plan.ts";
import { runCli } from "./testing/run-cli.ts";

test("plan gives consecutive ports to nodes on the same host", async () => {
  const { code, out, err } = await runCli(register, ["plan", "--nodes", "a=10.0.0.1,b=10.0.0.2,c=10.0.0.1,d=10.0.0.1"]);
  expect({ code, err }).toEqual({ code: 0, err: "" });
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
