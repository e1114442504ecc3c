/** In the simulator's profile `availability`, every wait has an excuse, and enough of the time has none. */
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { run } from "../harness/external-programs.ts";

const SIMULATOR = fileURLToPath(new URL("../../packages/sim/dist/main.js", import.meta.url));

test("six seeds pass, and 30 % of their time is judged", async () => {
  const options = ["--profile", "availability", "--seed", "4", "--seeds", "6", "--min-judged", "30"];
  const { code, output } = await run(execPath, [SIMULATOR, ...options], { timeoutMs: 590_000 });
  expect(code, output).toBe(0);
});
