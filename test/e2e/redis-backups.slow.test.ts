/** Rotation keeps the backups of different Redis servers apart. */
import { readdirSync } from "node:fs";
import { basename } from "node:path";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { REDIS_PROGRAMS, startRedis } from "../harness/redis.ts";

test.skipIf(REDIS_PROGRAMS.length === 0)("--keep removes only the backups of the same server", async () => {
  const [one, other] = [await startRedis(REDIS_PROGRAMS[0]), await startRedis(REDIS_PROGRAMS[0])];
  const directory = newDirectory();
  const names: string[] = [];
  for (const { port, connection } of [one, other, other]) {
    await connection.call(["SET", "key", "value"]);
    const { code, output } = await sherd("backup", directory, "--no-snapshot", "--keep", "1", "--port", `${port}`);
    expect(code, output).toBe(0);
    names.push(basename(/^verified (.+)$/m.exec(output)?.[1] ?? ""));
  }
  const backups = readdirSync(directory).filter((name) => /^sherd-.*(?<!sha256)$/.test(name));
  expect(backups.sort()).toEqual([names[0], names[2]]);
});
