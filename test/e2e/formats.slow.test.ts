import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type SherdProcess, sherd } from "@sherd/testkit";
import type { Redis } from "ioredis";
import { isFrozenLevel, LEVEL_4, LEVEL_NEWEST, LEVELS } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { type Answer, startSingleNode } from "../harness/single-node.ts";

const DATA = fileURLToPath(new URL("data", import.meta.url));

/**
 * `level-N.tar.gz` holds the data directory of a node that was killed, written by the release that docs/formats names
 * for the level, and a JSON file with what the node answered before. Some rows are in SSTables and some only in the
 * write-ahead log. From level 3 on, it also holds a backup that the same release has made, and from level 4 on an
 * archive (`test/freeze/data.record.ts`).
 */
class OldDirectory {
  readonly path: string = mkdtempSync(join(tmpdir(), "sherd-formats-"));
  #httpPort = 0;
  #launcher: SherdProcess | undefined;

  constructor(level: number) {
    onTestFinished(async () => {
      await this.stop();
      rmSync(this.path, { recursive: true, force: true });
    });
    expect(spawnSync("tar", ["xzf", join(DATA, `level-${level}.tar.gz`), "-C", this.path]).status).toBe(0);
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

async function expectAnswers(redis: Redis, answers: readonly Answer[]): Promise<void> {
  for (const { database, command, reply } of answers) {
    await redis.select(database);
    expect.soft(await redis.call(...command), command.join(" ")).toEqual(reply);
  }
  expect(await redis.call("ACL", "LIST")).toContainEqual(expect.stringContaining("user reader on"));
}

test("a data directory of level 1 opens whole, and stays so when the upgrade is finished", async () => {
  const directory = new OldDirectory(1);
  // Keys and values are bytes as Latin-1. `ends` is the reply to PEXPIRETIME.
  const keys = directory.json<{ key: string; value: string; ends: number }[]>("keys.json");
  const tables = directory.tables();
  let redis = await directory.start();
  const expectDataIntact = async (): Promise<void> => {
    const found = keys.map(async ({ key }) => {
      const name = Buffer.from(key, "latin1");
      const value = (await redis.getBuffer(name))?.toString("latin1") ?? "(none)";
      return { key, value, ends: Number(await redis.call("PEXPIRETIME", name)) };
    });
    expect(await Promise.all(found)).toEqual(keys);
    expect(await redis.dbsize()).toBe(keys.length);
    expect(await redis.call("ACL", "LIST")).toContainEqual(expect.stringContaining("user reader on"));
  };
  await expectDataIntact();
  await directory.finishUpgrade();
  redis = await directory.convert(tables);
  await expectDataIntact();
});

test("a data directory of level 2 opens whole, and its duplicate value id does no harm after the upgrade", async () => {
  const directory = new OldDirectory(2);
  expect(await directory.check()).toMatchObject({
    code: 1,
    output: expect.stringMatching(/\{t\}b.* has the same value id .*\{t\}c.*upgrade --finish/),
  });
  const tables = directory.tables();
  let redis = await directory.start();
  const expectDataIntact = (): Promise<void> => expectAnswers(redis, directory.json("answers.json"));
  await expectDataIntact();
  await directory.finishUpgrade();
  redis = await directory.convert(tables);
  await expectDataIntact();

  await redis.select(0);
  const before = await redis.lrange("{t}c", 0, -1);
  await redis.rpush("{t}b", ...Array.from({ length: 100 }, () => "b".repeat(100)));
  expect(await redis.lrange("{t}c", 0, -1)).toEqual(before);
  await directory.stop();
  // No note precedes the summary, so no page has leaked.
  expect(await directory.check()).toMatchObject({ code: 0, output: expect.stringMatching(/^ok: /) });
});

/** Small sets of integers are sorted when they are read, and a restored hash gets a new order. */
const inAnyOrder = (name: string, answers: readonly Answer[]): Answer[] =>
  answers.map((answer) => {
    const sorted = (items: unknown): string => (items as string[]).toSorted().join();
    const isSame = (items: unknown): boolean => sorted(items) === sorted(answer.reply);
    return answer.command[0] === name ? { ...answer, reply: expect.toSatisfy(isSame) } : answer;
  });

test("a data directory of level 3 with moved slots opens whole, and the backup of that release restores it", async () => {
  const directory = new OldDirectory(3);
  const answers = inAnyOrder("smembers", directory.json("answers.json"));
  const afterBackup: Answer = { database: 5, command: ["mget", "last:a", "last:b"], reply: ["1", "2"] };
  const tables = directory.tables();
  let redis = await directory.start();
  await expectAnswers(redis, [...answers, afterBackup]);
  await directory.finishUpgrade();
  redis = await directory.convert(tables);
  await expectAnswers(redis, [...answers, afterBackup]);

  await redis.flushall();
  await redis.call("FUNCTION", "FLUSH");
  await redis.call("ACL", "DELUSER", "reader");
  const backups = join(directory.path, "backups");
  const backup = join(backups, readdirSync(backups).find((name) => name.endsWith(".gz")) as string);
  const imported = await sherd("import", backup, "--users", "--port", `${redis.options.port}`);
  expect(imported, imported.output).toMatchObject({ code: 0 });
  await expectAnswers(redis, inAnyOrder("hkeys", answers));
});

const ARCHIVED_LEVELS = LEVELS.filter((level) => level >= LEVEL_4 && isFrozenLevel(level));

test.each(ARCHIVED_LEVELS)(
  "a data directory of level %i opens whole, and stays so after the upgrade",
  async (level) => {
    const directory = new OldDirectory(level);
    const answers = directory.json<Answer[]>("last.json");
    expect(await directory.check()).toMatchObject({ code: 0 });
    await expectAnswers(await directory.start(), answers);
    await directory.finishUpgrade();
    await directory.stop();
    const redis = await directory.start();
    await expectAnswers(redis, answers);
    expect(await redis.config("GET", "maxmemory-policy")).toEqual(["maxmemory-policy", "volatile-ttl"]);
  },
);

test.each(ARCHIVED_LEVELS)(
  "an archive and a backup of level %i restore what that release has served",
  async (level) => {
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
  },
);

test("no table is compressed until the upgrade is finished", async () => {
  const directory = new OldDirectory(3);
  const redis = await directory.start();
  const largest = (): number => Math.max(...directory.tables().values());
  const keys = ["a", "b", "c", "d"].map((name) => `repetitive:${name}`);
  for (const key of keys) await redis.set(key, "x".repeat(1_000_000));
  expect(await directory.compact()).toMatchObject({ code: 1, output: expect.stringContaining("upgrade --finish") });
  await expect(redis.config("SET", "table-compression", "yes")).rejects.toThrow(/upgrade/);
  await expect(redis.config("SET", "replica-copy-rate", "1mb")).rejects.toThrow(/level 7/);
  await redis.call("SHERD.COMPACT", "START");
  await expect.poll(() => redis.call("SHERD.COMPACT", "STATUS"), { timeout: 30_000 }).toContain('"ended"');
  expect(largest()).toBeGreaterThan(1_000_000);
  await directory.finishUpgrade();
  expect(await directory.compact()).toMatchObject({ code: 0 });
  await expect.poll(largest, { timeout: 30_000 }).toBeLessThan(1_000_000);
});
