import { encodeCommand } from "@sherd/client/protocol";
import { latin1Bytes } from "sherd/core/base";
import { expect, test } from "vitest";
import { Scenario } from "./testing/scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

const WRITERS = 6;

/** Sends the command again after each reply, and returns the counter of the replies. */
function repeat({ world, cluster }: Scenario, at: number, name: string, ...args: string[]): { replies: number } {
  const counter = { replies: 0 };
  const send = (): void => connection.send(encodeCommand([name, ...args.map(latin1Bytes)]));
  const connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[at % 3]!, false, {
    onReply: () => {
      counter.replies += 1;
      send();
    },
    onBroken: () => undefined,
  })!;
  send();
  return counter;
}

test("a series of overlapping batches does not starve the reads of their keys", () => {
  const scenario = new Scenario(8n, { shards: 3 });
  const { world, cluster } = scenario;
  // Batches skip their fetch only if no shard's clock is ahead of the coordinator's.
  const clocks = cluster.hosts.map(({ node }) => node!.components.clock);
  const offsetMs = Math.max(...clocks.map((clock) => clock.timeMs())) - world.nowMs;
  for (const clock of clocks) clock.timeMs = () => Math.floor(world.nowMs + offsetMs);
  const writers = Array.from({ length: WRITERS }, (_, at) => repeat(scenario, at, "mset", "a", "1", "b", "1"));
  const writes = (): number => writers.reduce((sum, { replies }) => sum + replies, 0);
  scenario.waitUntil("the first batches", () => writes() >= 5 * WRITERS);
  const reader = repeat(scenario, 0, "get", "a");
  scenario.waitUntil("more batches", () => writes() >= 25 * WRITERS);
  const rounds = cluster.hosts.reduce((sum, { node }) => sum + node!.components.coordinator.counts.rounds, 0);
  expect(rounds).toBeLessThan(5);
  expect(reader.replies).toBeGreaterThanOrEqual(15);
});
