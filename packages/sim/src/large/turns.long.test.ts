import { expect, test } from "vitest";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

const largeRequests = { wholeBytesMax: 100, partBytes: 64, extraMs: 60_000 };

test.each(["leader", "follower"])("through a %s, the smallest and the oldest large write take turns", (role) => {
  const run = new Scenario(1n, { sizes: { largeRequests } });
  const host = role === "leader" ? run.leader() : (run.others(run.leader())[0] as SimHost);
  const send = (name: string, bytes: number) =>
    Array.from({ length: 10 }, (_, at) => run.send(host, "set", `${name}${at}`, false, bytes));
  const [long, short] = [send("long", 2_000), send("short", 200)];
  run.runFor(5_000);
  const order = [...long, ...short].sort((one, other) => one.endedMs - other.endedMs);
  expect(order.at(-1)?.endedMs).toBeLessThan(run.world.nowMs);
  expect(order.indexOf(short[0]!)).toBeLessThanOrEqual(3);
  expect(order.indexOf(long[4]!)).toBeLessThanOrEqual(9);
});
