import { expect, test } from "vitest";
import { TargetScripts } from "./target-scripts.ts";

const scripts = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => Buffer.from(`${from + at}`));

test("a target gets only new scripts, and follows a flush", () => {
  const target = new TargetScripts();
  target.plan(scripts(0, 3));
  expect(target.plan(scripts(0, 4))).toEqual({ flushes: false, texts: scripts(3, 4) });
  expect(target.plan(scripts(1, 4))).toEqual({ flushes: true, texts: scripts(1, 4) });
});

test("while the source evicts, the target is rarely flushed, and hears of the scripts in use", () => {
  const [target, hot] = [new TargetScripts(), Buffer.from("hot")];
  const plans = Array.from({ length: 26 }, (_, round) =>
    target.plan([...scripts(100 * round, 100 * round + 1_000), hot]),
  );
  expect(plans.filter(({ flushes }) => flushes)).toHaveLength(2);
  expect(plans.filter(({ texts }) => texts.length > 200)).toHaveLength(3);
  expect(plans.every(({ texts }) => texts.at(-1) === hot)).toBe(true);
});
