/** In two longer series of simulations, every wait has an excuse, and enough of the time has none. */
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { run } from "../harness/external-programs.ts";

const SIMULATOR = fileURLToPath(new URL("../../packages/sim/dist/main.js", import.meta.url));

test.each([
  "--profile availability --seed 4 --seeds 6 --min-judged 30",
  "--profile everything --seed 3 --seeds 14 --min-judged 3",
])("%s", async (options) => {
  const { code, output } = await run(execPath, [SIMULATOR, ...options.split(" ")], { timeoutMs: 590_000 });
  expect(code, output).toBe(0);
});
