import { createConnection, type Socket } from "node:net";
import { encodeCommand } from "@sherd/client/protocol";
import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { ABORTED, commandByName } from "../commands/index.ts";
import { RedisOracle, redisVersion } from "../commands/testing/redis.ts";
import { Rows } from "../commands/testing/rows.ts";
import { ReplyWriter } from "../resp/index.ts";
import { pickedScripts } from "./testing/picked-scripts.ts";
import { randomScripts } from "./testing/random-scripts.ts";

/** Runs the same scripts on Redis and on sherd, and compares the replies byte for byte, in RESP2 and RESP3. */
const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: scripts compared with Redis'; no redis-server 7 on this machine");

const ARGUMENTS = ["1", "{k}a", "one", "2"] as const;
const END = "~~end~~";
const SCRIPTS = 500;

/** A client that returns the unparsed replies of a Redis server. */
class RawAsker {
  readonly #socket: Socket;
  #got = "";
  #arrived: () => void = () => {};

  constructor(path: string) {
    this.#socket = createConnection({ path });
    this.#socket.on("data", (bytes: Buffer) => {
      this.#got += bytes.toString("latin1");
      if (this.#got.endsWith(`${END}\r\n`)) this.#arrived();
    });
  }

  async ask(...commands: readonly (readonly string[])[]): Promise<string> {
    this.#got = "";
    const all = [...commands, ["echo", END]].map((command) => encodeCommand(command.map(latin1Bytes)));
    const arrived = new Promise<void>((resolve) => {
      this.#arrived = resolve;
    });
    this.#socket.write(Buffer.concat(all));
    await arrived;
    return this.#got.slice(0, -`$${END.length}\r\n${END}\r\n`.length);
  }

  close(): void {
    this.#socket.destroy();
  }
}

function ours(script: string, resp: 2 | 3): string {
  const rows = new Rows();
  rows.nowMs = Date.now();
  const reply = rows.run("eval", script, ...ARGUMENTS);
  if (reply === ABORTED) throw new Error("all rows are in memory");
  const writer = new ReplyWriter();
  writer.resp = resp;
  writer.reply(reply);
  let text = "";
  writer.sendTo((bytes) => {
    text += latin1(bytes);
    return true;
  });
  return text;
}

/** Excludes the sign of NaN, Redis' name for a limit, the order of LCS' checks, table addresses and invalid UTF-8. */
const NOT_COMPARED = /nan|must contain string values|proto-max-bulk-len|: 0x|[+-][^\r]*[\x80-\xff][^\r]*\r/;

/** Redis allows larger values. */
const OWN_LIMIT = /exceeds maximum allowed size/;

/** True if every command that the script calls exists either in both servers or in neither. */
const isKnown = (script: string): boolean =>
  Array.from(script.matchAll(/redis\.p?call\('(\w+)'/g)).every(
    ([, name]) => name === "NOPE" || commandByName(latin1Bytes(name as string)) !== undefined,
  );

/** The intended differences, which have their own test. */
const DIFFERENT = /double=3|REDIS_VERSION|0\/0|nan/;

test("intended differences from Redis", () => {
  // WebAssembly leaves the sign of NaN unspecified, so sherd always prints the NaN that x86-64 prints.
  expect(ours("return {tostring(0/0), tostring(-(0/0)), tostring(tonumber('nan'))}", 2)).toBe(
    "*3\r\n$4\r\n-nan\r\n$4\r\n-nan\r\n$4\r\n-nan\r\n",
  );
  // Redis 7.2 prints the shortest representation of a double, and 7.0 prints 17 digits.
  expect(ours("return {double=3.1}", 2)).toBe("$3\r\n3.1\r\n");
  expect(ours("return {double=3.1}", 3)).toBe(",3.1\r\n");
  expect(ours("return redis.REDIS_VERSION", 2)).toBe("$5\r\n7.2.0\r\n");
});

describe.skipIf(version === undefined)("scripts behave as in Redis", () => {
  let redis: RedisOracle;
  let asker: RawAsker;
  beforeAll(async () => {
    redis = await RedisOracle.start();
    asker = new RawAsker(redis.path);
  });
  afterAll(async () => {
    asker.close();
    await redis.stop();
  });

  async function compare(script: string, resp: 2 | 3): Promise<void> {
    await asker.ask(["hello", String(resp)], ["flushall"]);
    const theirs = await asker.ask(["eval", script, ...ARGUMENTS]);
    const mine = ours(script, resp);
    if (NOT_COMPARED.test(theirs) || OWN_LIMIT.test(mine)) return;
    expect(mine, script).toBe(theirs);
  }

  test.each([2, 3] as const)("picked, RESP%i", async (resp) => {
    const different: string[] = [];
    for (const script of pickedScripts.filter((each) => isKnown(each) && !DIFFERENT.test(each))) {
      await compare(script, resp).catch((error: Error) => different.push(error.message));
    }
    expect(different).toEqual([]);
  });

  test("random", async () => {
    const resp = fc.constantFrom(2 as const, 3 as const);
    await fc.assert(fc.asyncProperty(randomScripts, resp, compare), { numRuns: SCRIPTS });
  });
});
