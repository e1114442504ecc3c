import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { sherd } from "@sherd/testkit";
import type { Redis } from "ioredis";
import { expect, test } from "vitest";
import { INDEX_LIMITS } from "../../packages/server/src/core/execution/indexing/limits.ts";
import { newDirectory } from "../harness/directory.ts";
import { LAST_RELEASE } from "../harness/released.ts";
import { type Answer, startSingleNode } from "../harness/single-node.ts";

const FILE = `test/e2e/data/indexes-${LAST_RELEASE}.tar.gz`;
const INDEXES = ["hashes", "documents"];
const DOCUMENTS = 300;
const VECTOR = "vector flat 6 type float32 dim 2 distance_metric l2";
const QUERIES = [
  "*",
  "@t:{odd}",
  "@t:{changed}",
  "@n:[100 120]",
  "@s:runs @n:[0 30]",
  '"running dogs"',
  "@s:cats",
  "*=>[KNN 5 @v $v]",
];

const send = (redis: Redis, line: string): Promise<unknown> => redis.call(...(line.split(" ") as [string]));

/** Writes a hash and a JSON document with the same fields. */
async function write(redis: Redis, at: number, changes: object = {}): Promise<void> {
  const fields = { t: at % 2 === 0 ? "even" : "odd", n: at, s: at % 3 === 0 ? "running dogs" : "dogs run", ...changes };
  const v = [at / 10, 1];
  await redis.hset(`hash:${at}`, { ...fields, rank: (at % 8) / 8, v: Buffer.from(Float32Array.from(v).buffer) });
  await redis.call("json.set", `json:${at}`, "$", JSON.stringify({ ...fields, v }));
}

async function answersOf(redis: Redis): Promise<Answer[]> {
  const options = `params 2 v AAAA@@@@ sortby n limit 0 ${DOCUMENTS} return 2 t n dialect 2`.split(" ");
  const commands = INDEXES.flatMap((index) =>
    QUERIES.map((query): Answer["command"] => ["ft.search", index, query, ...options]),
  );
  commands.push(["ft.search", "hashes", "@n:[0 9]", ..."scorer docscore withscores nocontent sortby n".split(" ")]);
  return Promise.all(commands.map(async (command) => ({ database: 0, command, reply: await redis.call(...command) })));
}

test.skipIf(existsSync(FILE))(`records ${FILE}`, async () => {
  const directory = newDirectory();
  const { launcher, redis, httpPort } = await startSingleNode(join(directory, "data"), "--nodes", "1", "--shards", "1");
  await send(redis, "acl setuser reader on >secret ~* +@read");
  await send(
    redis,
    `ft.create hashes prefix 1 hash: score_field rank schema t tag n numeric sortable s text v ${VECTOR}`,
  );
  await send(
    redis,
    `ft.create documents on json prefix 1 json: schema $.t as t tag $.n as n numeric $.s as s text $.v as v ${VECTOR}`,
  );
  // Each index counts one invalid document, which is then repaired. A rebuilt index would count none.
  await write(redis, 0, { n: "invalid" });
  await answersOf(redis);
  for (let at = 0; at < DOCUMENTS; at += 1) await write(redis, at);
  // The positions of this word are stored in pieces, so one index has version 2 of the format, and the other version 1.
  await redis.hset("hash:1", "s", "x ".repeat(300_000));
  await answersOf(redis);
  // No reply or metric says when the segments have been written to disk.
  await sleep(1.5 * INDEX_LIMITS.tailMs);

  // The flush comes before the next segment, so only the journal names these keys.
  for (const at of [42, 110, DOCUMENTS]) await write(redis, at, { t: "changed", s: "cats" });
  await redis.del("hash:111", "json:111");
  writeFileSync(join(directory, "answers.json"), JSON.stringify(await answersOf(redis)));
  expect(await sherd("cluster", "compact", "--http-port", `${httpPort}`)).toMatchObject({ code: 0 });
  redis.disconnect();
  await launcher.signal("SIGTERM");
  execFileSync("tar", ["czf", FILE, "--exclude=logs", "--exclude=lock/*", "-C", directory, "data", "answers.json"]);
});
