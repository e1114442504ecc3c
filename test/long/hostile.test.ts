/** `npm run hostile` passes at a small scale. */
import { expect, test } from "vitest";
import { attacks, runHostile } from "../../packages/chaos/src/hostile/index.ts";

test("under malformed input and floods, no node exits, other clients get correct replies, and no write is lost", async () => {
  const result = await runHostile({ seed: 1, scale: 0.01, attacks }, (line) => console.log(line));
  expect(result.failures).toEqual([]);
  expect(result.rows).toHaveLength(attacks.length);
  for (const { name, tried } of result.rows) expect(tried, name).toBeGreaterThan(0);
  expect(result.acknowledged).toBeGreaterThan(100);
}, 600_000);
