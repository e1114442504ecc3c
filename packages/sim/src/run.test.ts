import { expect, test } from "vitest";
import { runSeed } from "./run.ts";

const small = { steps: 300, nodes: 3, shards: 2 };
/** A history that the checker cannot decide proves nothing. */
const PASSED = { violation: undefined, undecided: 0 };

test("the same seed produces the same trace, and another seed a different one", {
  timeout: 240_000,
}, () => {
  const first = runSeed({ ...small, seed: 11n });
  const second = runSeed({ ...small, seed: 11n });
  const other = runSeed({ ...small, seed: 12n });
  expect(first).toMatchObject(PASSED);
  expect(second.hash).toBe(first.hash);
  expect(second.virtualMs).toBe(first.virtualMs);
  expect(other.hash).not.toBe(first.hash);
});

test.each([1, 5])("%d nodes keep what they acknowledged", { timeout: 240_000 }, (nodes) => {
  expect(runSeed({ ...small, nodes, seed: 1n })).toMatchObject(PASSED);
});

test.each([
  ["replicas stay equal while followers straggle", { seed: 527064288n, profile: "stragglers" }],
  ["a replica is created while a write is forwarded to its leader", { seed: 527064215n, profile: "fault-free" }],
  ["a client closes a snapshot during an upgrade", { seed: 527064344n, profile: "upgrade" }],
  ["a transaction waits for the first coordinator", { seed: 527064418n, profile: "fault-free" }],
  ["a leadership is transferred during a write in a client's session", { seed: 9043n, profile: "fault-free" }],
  ["several pipelines are escalated", { seed: 527064012n, profile: "fault-free", steps: 500, nodes: 5 }],
])("%s", { timeout: 240_000 }, (_, run) => {
  expect(runSeed({ steps: 1_500, nodes: 3, shards: 2, ...run }).violation).toBeUndefined();
});

test("small hashes keep their insertion order while slots move", { timeout: 240_000 }, () => {
  const run = { ...small, profile: "moves", commandNames: ["hvals"], startsNew: true, seed: 1n };
  expect(runSeed(run)).toMatchObject(PASSED);
});
