import { readdirSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { ARCHIVED_LEVELS, expectAnswers, expectRestores, inAnyOrder, OldDirectory } from "../harness/old-directory.ts";
import type { Answer } from "../harness/single-node.ts";

test("a data directory of level 1 opens whole, and stays so when its tables are converted", async () => {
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
  redis = await directory.convert(tables);
  await expectDataIntact();
});

test("a data directory of level 2 opens whole, and its duplicate value id does no harm after the upgrade", async () => {
  const directory = new OldDirectory(2);
  expect(await directory.check()).toMatchObject({
    code: 1,
    output: expect.stringMatching(/\{t\}b.* has the same value id .*\{t\}c.*with this version/),
  });
  const tables = directory.tables();
  let redis = await directory.start();
  const expectDataIntact = (): Promise<void> => expectAnswers(redis, directory.json("answers.json"));
  await expectDataIntact();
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

test("a data directory of level 3 with moved slots opens whole, and the backup of that release restores it", async () => {
  const directory = new OldDirectory(3);
  const answers = inAnyOrder("smembers", directory.json("answers.json"));
  const afterBackup: Answer = { database: 5, command: ["mget", "last:a", "last:b"], reply: ["1", "2"] };
  const tables = directory.tables();
  let redis = await directory.start();
  await expectAnswers(redis, [...answers, afterBackup]);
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

test.each(["0.9.0", "0.10.0"])(
  "the indexes of %s are loaded with their journals, also after the upgrade",
  async (release) => {
    const directory = new OldDirectory(`indexes-${release}`);
    const expectLoaded = async (): Promise<void> => {
      const redis = await directory.start();
      await expectAnswers(redis, directory.json("answers.json"));
      // Each index has counted an invalid document that was repaired later. A rebuilt index would count none.
      for (const index of ["hashes", "documents"]) {
        const info = (await redis.call("FT.INFO", index)) as unknown[];
        expect(Number(info[info.indexOf("hash_indexing_failures") + 1]), index).toBe(1);
      }
    };
    expect(await directory.check()).toMatchObject({ code: 0 });
    await expectLoaded();
    await directory.finishUpgrade();
    await directory.stop();
    await expectLoaded();
  },
);

test.each(ARCHIVED_LEVELS)("an archive and a backup of level %i restore what that release has served", (level) =>
  expectRestores(level),
);
