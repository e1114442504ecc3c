/**
 * A node runs an iteration only on request. A forgotten request would go unnoticed, because the work is then done at the
 * next tick. So these runs add an iteration after every event that has requested none, and expect it to have no effect.
 */

import type { Node } from "sherd/core/node";
import { expect, test } from "vitest";
import type { SimEnv } from "./node/env.ts";
import type { Sabotage } from "./node/index.ts";
import { runSeed } from "./run.ts";

function progressOf(node: Node): string {
  const groups = [...node.replicas()].map(
    ({ group, committed, applied }) => `group ${group}: committed ${committed}, applied ${applied}`,
  );
  return [`${node.log.stats.entries} entries`, ...groups].join("; ");
}

/** Expensive work is left out, because the end of its cooldown is meant to wait for the next tick. */
function runWithoutAdmission({ components: { admission } }: Node, env: SimEnv): void {
  admission.runIteration = () => {};
  env.pass();
  Reflect.deleteProperty(admission, "runIteration");
}

test.each([
  { nodes: 1, seed: 1n },
  { nodes: 3, seed: 2n },
])("with $nodes nodes, no work waits for an iteration that nobody has requested", { timeout: 240_000 }, (options) => {
  const missed: string[] = [];
  let probes = 0;
  const sabotage: Sabotage = {
    node(node, { process, world }) {
      const env = node.env as SimEnv;
      const run = process.run.bind(process);
      process.run = (event) =>
        run(() => {
          event();
          if (env.isIterationRequested) return;
          const before = progressOf(node);
          runWithoutAdmission(node, env);
          probes += 1;
          const after = progressOf(node);
          if (after !== before) missed.push(`${process.name} at ${world.nowMs} ms went from ${before} to ${after}`);
        });
      return node;
    },
  };
  const { violation } = runSeed({ ...options, steps: 300, shards: 2, startsNew: true, sabotage });
  expect(missed).toEqual([]);
  expect(probes).toBeGreaterThan(100);
  expect(violation).toBeUndefined();
});
