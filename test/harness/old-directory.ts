import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type SherdProcess, sherd } from "@sherd/testkit";
import type { Redis } from "ioredis";
import { isFrozenLevel, LEVEL_4, LEVEL_NEWEST, LEVELS, type Level } from "sherd/core/base";
import { expect, onTestFinished } from "vitest";
import { type Answer, startSingleNode } from "./single-node.ts";

export const ARCHIVED_LEVELS: readonly Level[] = LEVELS.filter((level) => level >= LEVEL_4 && isFrozenLevel(level));
const DATA = fileURLToPath(new URL("../e2e/data", import.meta.url));

/**
 * `level-N.tar.gz` holds the data directory of a node that was killed, written by the release that docs/formats names
 * for the level, and a JSON file with what the node answered before. Some rows are in SSTables and some only in the
 * write-ahead log. From level 3 on, it also holds a backup that the same release has made, and from level 4 on an
 * archive (`test/freeze/data.record.ts`).
 */
export class OldDirectory {
  readonly path: string = mkdtempSync(join(tmpdir(), "sherd-formats-"));
  #httpPort = 0;
  #launcher: SherdProcess | undefined;

  /** `source` is a level, or the name of another file in `test/e2e/data`. */
  constructor(source: number | string) {
    onTestFinished(async () => {
      await this.stop();
      rmSync(this.path, { recursive: true, force: true });
    });
    const name = typeof source === "number" ? `level-${source}` : source;
    expect(spawnSync("tar", ["xzf", join(DATA, `${name}.tar.gz`), "-C", this.path]).status).toBe(0);
  }

  json<T>(name: string): T {
    return JSON.parse(readFileSync(join(this.path, name), "utf8")) as T;
  }

  async start(): Promise<Redis> {
    const { launcher, httpPort, redis } = await startSingleNode(join(this.path, "data"));
    this.#launcher = launcher;
    this.#httpPort = httpPort;
    return redis;
  }

  async stop(): Promise<void> {
    await this.#launcher?.signal("SIGTERM");
    this.#launcher = undefined;
  }

  async finishUpgrade(): Promise<void> {
    const finished = await sherd("cluster", "upgrade", "--finish", "--http-port", `${this.#httpPort}`);
    expect(finished).toMatchObject({
      code: 0,
      output: expect.stringMatching(`Format level ${LEVEL_NEWEST} is enabled`),
    });
  }

  compact(): Promise<{ code: number | null; output: string }> {
    return sherd("cluster", "compact", "--http-port", `${this.#httpPort}`);
  }

  /** The size of each SSTable, by its name. The node may delete one at any time. */
  tables(): Map<string, number> {
    const store = join(this.path, "data", "node-1", "store");
    const names = readdirSync(store).filter((name) => name.endsWith(".ldb"));
    return new Map(names.map((name) => [name, statSync(join(store, name), { throwIfNoEntry: false })?.size ?? 0]));
  }

  /** Converts the tables and restarts the node, so that all rows are read from the new ones. */
  async convert(old: ReadonlyMap<string, number>): Promise<Redis> {
    const compacted = await this.compact();
    expect(compacted.code, compacted.output).toBe(0);
    await this.stop();
    expect(old.size).toBeGreaterThan(0);
    expect([...this.tables().keys()].filter((name) => old.has(name))).toEqual([]);
    return this.start();
  }

  check(): Promise<{ code: number | null; output: string }> {
    return sherd("check", "--data", join(this.path, "data", "node-1"));
  }
}

export async function expectAnswers(redis: Redis, answers: readonly Answer[]): Promise<void> {
  for (const { database, command, reply } of answers) {
    await redis.select(database);
    expect.soft(await redis.call(...command), command.join(" ")).toEqual(reply);
  }
  expect(await redis.call("ACL", "LIST")).toContainEqual(expect.stringContaining("user reader on"));
}

/** Small sets of integers are sorted when they are read, and a restored hash gets a new order. */
export const inAnyOrder = (name: string, answers: readonly Answer[]): Answer[] =>
  answers.map((answer) => {
    const sorted = (items: unknown): string => (items as string[]).toSorted().join();
    const isSame = (items: unknown): boolean => sorted(items) === sorted(answer.reply);
    return answer.command[0] === name ? { ...answer, reply: expect.toSatisfy(isSame) } : answer;
  });

/** Restores the archive and the backup of a level, and compares them with what its release has served. */
export async function expectRestores(level: number): Promise<void> {
  const directory = new OldDirectory(level);
  const archive = join(directory.path, "continuous");
  const earlier = directory.json<{ time: string; answers: Answer[] }>("earlier.json");
  const newest = directory.json<Answer[]>("answers.json");
  const verified = await sherd("backup", archive, "--verify");
  expect(verified.code, verified.output).toBe(0);
  const { redis } = await startSingleNode(join(directory.path, "target"), "--nodes", "1", "--shards", "2");
  for (const [source, answers] of [
    [[archive], newest],
    [[archive, "--at", earlier.time], earlier.answers],
    [[join(directory.path, "backups")], newest],
  ] as const) {
    const restored = await sherd("restore", ...source, "--users", "--port", `${redis.options.port}`);
    expect(restored.code, restored.output).toBe(0);
    // The order of a hash with long fields depends on the cluster's hash seeds.
    await expectAnswers(
      redis,
      answers.flatMap((one) => (one.command[1] === "hash:long" ? inAnyOrder("hkeys", [one]) : one)),
    );
    await redis.flushall();
    await redis.call("FUNCTION", "FLUSH");
    await redis.call("ACL", "DELUSER", "reader");
  }
}
