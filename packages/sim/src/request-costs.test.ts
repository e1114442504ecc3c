/**
 * Pins the work that one request causes on each node, so that no change adds to it unnoticed. `request-costs.txt` has the counts.
 * One client repeats the request, each time after the reply. All delays are constant and the ticks are stopped, so the
 * counts depend neither on random draws nor on periodic work.
 */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { COSTS, CostCounter } from "./testing/cost-counter.ts";
import { SteadyScenario } from "./testing/steady-scenario.ts";

const FILE = "./request-costs.txt";
const UPDATE = "If that is intended, run `npx vitest run request-costs -u`, and give the reason in the commit.";
const REPETITIONS = 10;

/** The first node leads all groups. The keys a, b and c are in three shards. */
const REQUESTS = [
  { name: "write", node: 0, command: "set a 1", reply: "OK" },
  { name: "forwarded write", node: 1, command: "set a 1", reply: "OK" },
  { name: "forwarded read", node: 1, command: "get a", reply: "1" },
  { name: "cross-shard batch", node: 0, command: "mset a 1 b 1 c 1", reply: "OK" },
  // These time out during their probes, so the counts include no polls.
  { name: "empty pop", node: 0, command: "brpop {a}q 0.001", reply: "nil" },
  { name: "cross-shard empty pop", node: 0, command: "brpop {a}q {b}q {c}q 0.001", reply: "nil" },
  { name: "the same, forwarded", node: 1, command: "brpop {a}q {b}q {c}q 0.001", reply: "nil" },
  { name: "cross-shard read", node: 0, command: "xread streams {a}x {b}x {c}x 0 0 0", reply: "nil" },
  { name: "MULTI of reads", node: 0, command: "multi, get a, get b, get c, exec", reply: '["1" "1" "1"]' },
] as const;

function repeat(scenario: SteadyScenario, { node, command, reply }: (typeof REQUESTS)[number]): void {
  const client = scenario.connect(node);
  for (let count = 0; count < REPETITIONS; count += 1)
    expect(
      command
        .split(", ")
        .map((one) => client.ask(one))
        .at(-1),
    ).toContain(reply);
  scenario.settle();
}

const lineOf = (label: string, cells: readonly string[]): string =>
  `${label.padEnd(44)}${cells.map((cell) => cell.padStart(10)).join("")}\n`;

function differences(before: string, after: string): string[] {
  const rowsOf = (table: string): string[][] => table.split("\n").map((line) => line.split(/ {2,}/));
  const known = new Map(rowsOf(before).map(([label, ...cells]) => [label, cells]));
  return rowsOf(after).flatMap(([label, ...cells]) =>
    cells.flatMap((now, at) => {
      const was = known.get(label)?.[at] ?? "0";
      const verb = Number(now) > Number(was) ? "grew" : "fell";
      return now === was ? [] : [`${label} on node ${at + 1} ${verb} from ${was} to ${now}.`];
    }),
  );
}

test("a lone request causes the recorded work on each node", async () => {
  const counter = new CostCounter();
  const scenario = new SteadyScenario(counter.hooks);
  const { hosts } = scenario.cluster;
  scenario.stopTicks();
  scenario.gatherLeaders();
  let table = lineOf("per request", ["node 1", "node 2", "node 3"]);
  for (const request of REQUESTS) {
    // The first requests open sessions and fill caches.
    repeat(scenario, request);
    const costs = counter.measure(hosts, () => repeat(scenario, request));
    table += "\n";
    for (const cost of COSTS) {
      const cells = costs.map((ofNode) => (ofNode[cost] / REPETITIONS).toFixed(1));
      table += lineOf(`${request.name}: ${cost}`, cells);
    }
  }
  const changes = differences(readFileSync(new URL(FILE, import.meta.url), "utf8"), table);
  await expect(table, [...changes, UPDATE].join("\n")).toMatchFileSnapshot(FILE);
});
