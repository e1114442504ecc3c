import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { closedLoop } from "./closed-loop.ts";

test("each client has one operation in flight, and every operation is counted", async () => {
  let [started, inFlight, inFlightMax] = [0, 0, 0];
  const { count } = await closedLoop(
    4,
    () => started === 50,
    async () => {
      started += 1;
      inFlight += 1;
      inFlightMax = Math.max(inFlightMax, inFlight);
      await nextTurn();
      inFlight -= 1;
    },
  );
  expect({ count, inFlightMax }).toEqual({ count: 50, inFlightMax: 4 });
});

test("a failure stops all clients, and is thrown when none has an operation in flight", async () => {
  let inFlight = 0;
  const load = closedLoop(
    4,
    () => false,
    async (client) => {
      if (client === 2) throw new Error("refused");
      inFlight += 1;
      await nextTurn();
      inFlight -= 1;
    },
  );
  await expect(load).rejects.toThrow("refused");
  expect(inFlight).toBe(0);
});
