/**
 * Pins the work that one request causes on each node, so that no change adds to it unnoticed. `request-costs.txt` has the counts.
 * One client repeats the request, each time after the reply. All delays are constant and the ticks are stopped, so the
 * counts depend neither on random draws nor on periodic work.
 */

import { readFileSync } from "node:fs";
import { encodeCommand } from "@sherd/client/protocol";
import { TickClock } from "sherd/core/node";
import { NEW_DIRECTORY } from "sherd/core/replication/cluster";
import { expect, onTestFinished, test } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { patched } from "./bugs/cross-shard-bugs.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { COSTS, CostCounter } from "./testing/cost-counter.ts";
import { Scenario } from "./testing/scenario.ts";
import { ClientConnection } from "./workload/connection.ts";
import { Random } from "./world/index.ts";

const FILE = "./request-costs.txt";
const UPDATE = "If that is intended, run `npx vitest run request-costs -u`, and give the reason in the commit.";
const REPETITIONS = 10;
/** This outlasts the work that follows a reply. */
const SETTLE_MS = 30;

/** The first node leads all groups. The keys a, b and c are in three shards. */
const REQUESTS = [
  { name: "write", node: 0, command: "set a 1", reply: "OK" },
  { name: "forwarded write", node: 1, command: "set a 1", reply: "OK" },
  { name: "forwarded read", node: 1, command: "get a", reply: "1" },
  { name: "cross-shard batch", node: 0, command: "mset a 1 b 1 c 1", reply: "OK" },
] as const;

const install = (hooks: Sabotage): void => onTestFinished(hooks.patch!());

function moveLeadersTo(scenario: Scenario, target: SimHost): void {
  for (const replica of target.node!.replicas()) {
    const { node, process } = scenario.cluster.hosts.find((host) => host.node!.replicaOf(replica.group)!.leads)!;
    process!.run(() => {
      node!.raft.transferLeader(replica.group, replica.id);
      node!.requestIteration();
    });
    scenario.waitUntil("the transfer", () => replica.leads);
  }
  scenario.runFor(SETTLE_MS);
}

function repeat(scenario: Scenario, request: (typeof REQUESTS)[number]): void {
  const { world, cluster } = scenario;
  const [name = "", ...args] = request.command.split(" ");
  const replies: string[] = [];
  const host = cluster.hosts[request.node]!;
  const connection = ClientConnection.open(world, world.random.stream("clients"), host, false, {
    onReply: (reply) => void replies.push(shown(reply)),
    onBroken: () => undefined,
  })!;
  for (let sent = 1; sent <= REPETITIONS; sent += 1) {
    connection.send(encodeCommand([name, ...args]));
    scenario.waitUntil(`the reply to the ${request.name}`, () => replies.length === sent);
    expect(replies.at(-1)).toContain(request.reply);
  }
  scenario.runFor(SETTLE_MS);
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
  install(patched(Random, () => ({ between: (low, high) => (low + high) / 2, chance: () => false })));
  const counter = new CostCounter();
  const scenario = new Scenario(1n, counter.hooks, {}, 0, NEW_DIRECTORY, {}, 3);
  const { hosts } = scenario.cluster;
  install(patched(TickClock, () => ({ onTimer: () => undefined })));
  moveLeadersTo(scenario, hosts[0]!);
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
