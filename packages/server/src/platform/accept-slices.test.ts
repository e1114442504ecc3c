import { execFileSync } from "node:child_process";
import { type AddressInfo, createServer } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { ACCEPT_SLICE_MS_MAX, AcceptSlices } from "./accept-slices.ts";
import { IterationScheduler } from "./env.ts";

/** A busy node: each iteration takes `iterationMs` and requests the next, and each connection takes 1/8 ms. */
async function acceptedPerIteration(connections: number, iterationMs: number): Promise<number[]> {
  let nowMs = 0;
  const slices = new AcceptSlices(() => nowMs);
  const scheduler = new IterationScheduler(() => nowMs, slices);
  const counts = [0];
  const server = createServer((socket) => {
    nowMs += 1 / 8;
    counts.push((counts.pop() as number) + 1);
    socket.destroy();
  });
  slices.watch(server);
  await new Promise<void>((resolve) => server.listen({ host: "127.0.0.1", port: 0 }, resolve));
  // This process is blocked meanwhile, so the connections queue up.
  const connectAll = `let left = ${connections};
    for (let i = 0; i < ${connections}; i += 1)
      require("node:net").connect(${(server.address() as AddressInfo).port}, "127.0.0.1", () => --left || process.exit());`;
  execFileSync(process.execPath, ["-e", connectAll]);
  await new Promise<void>((resolve) => {
    scheduler.start(() => {
      nowMs += iterationMs;
      if (counts.reduce((sum, count) => sum + count) === connections) return resolve();
      counts.push(0);
      scheduler.request();
    });
    scheduler.request();
  });
  server.close();
  return counts;
}

test("a busy node accepts connections for a time slice between its iterations", async () => {
  const counts = await acceptedPerIteration(240, 50);
  expect(counts.length).toBeLessThanOrEqual(3);
  expect(Math.max(...counts)).toBeLessThanOrEqual(8 * ACCEPT_SLICE_MS_MAX + 1);
});

test("short iterations wait only for short slices", async () => {
  const counts = await acceptedPerIteration(240, 1);
  expect(counts.length).toBeGreaterThan(3);
  expect(Math.max(...counts.slice(2))).toBeLessThanOrEqual(16);
});

test("a single connection delays other work by one turn of the loop", async () => {
  const slices = new AcceptSlices(() => 0);
  const log: string[] = [];
  slices.runBetween(() => log.push("before"));
  slices.onAccept();
  slices.runBetween(() => log.push("after"));
  await setImmediate();
  expect(log).toEqual(["before"]);
  await setImmediate();
  expect(log).toEqual(["before", "after"]);
});
