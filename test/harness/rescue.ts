/** Helpers for tests that export the directory of a single node with planted mistakes. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { FaultyBuild, type Mistake } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished } from "vitest";
import type { TestCluster } from "./cluster.ts";
import { newDirectory } from "./directory.ts";

export const NODE = "node-1";
export const POISON: Mistake = { command: "incrby", key: "{a}poison", effect: "throw-after" };

export function plant(...mistakes: readonly Mistake[]): FaultyBuild {
  const build = new FaultyBuild(...mistakes);
  onTestFinished(() => build.dispose());
  return build;
}

export function connect({ firstNode }: TestCluster): Redis {
  const redis = new Redis(firstNode.respPort, firstNode.host, { retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  return redis;
}

interface Rescued {
  readonly code: number | null;
  readonly output: string;
  readonly file: string;
  /** Each exported key as "key=value". */
  readonly values: string[];
  /** The keys that the file lists as left out. */
  readonly named: string[];
}

export async function exportOf(build: Pick<FaultyBuild, "sherd">, cluster: TestCluster): Promise<Rescued> {
  const file = join(newDirectory(), "rescued.jsonl");
  const result = await build.sherd("export", "--data", cluster.dataOf(NODE), file);
  expect(result.output).toContain("exported");
  const lines = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as { key?: string; value?: string; leftOutKey?: string });
  const values = lines.flatMap(({ key, value }) => (key === undefined ? [] : `${key}=${value}`)).sort();
  const named = lines.flatMap(({ leftOutKey = "*" }) => (leftOutKey === "*" ? [] : leftOutKey)).sort();
  return { ...result, file, values, named };
}
