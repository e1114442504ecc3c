import { RespError, type RespValue } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { scaled } from "../../../server/src/core/base/testing/scale.ts";
import { RedisOracle, redisVersion } from "../../../server/src/core/execution/commands/testing/redis.ts";
import {
  execute,
  Failure,
  Keyspace,
  matches,
  type Request,
  type Seen,
  show,
  showReply,
} from "../checkers/model/index.ts";
import { Random } from "../world/index.ts";
import { CollectionRequests, HOME_DATABASE } from "./collection-requests.ts";

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: the simulator's model compared with Redis; no redis-server 7 here");

const SEEDS = scaled(12);
const REQUESTS = 400;

function seenOf(value: RespValue): Seen {
  if (value instanceof RespError) return new Failure(value.kind);
  if (value instanceof Uint8Array) return latin1(value);
  return Array.isArray(value) ? value.map(seenOf) : (value as Seen);
}

describe.skipIf(version === undefined)("the model", () => {
  let redis: RedisOracle;
  beforeAll(async () => {
    redis = await RedisOracle.start();
    await redis.asker.value(["select", `${HOME_DATABASE}`]);
  });
  afterAll(() => redis.stop());

  async function send(request: Request): Promise<Seen> {
    const commands = request.length === 1 ? request : [["multi"], ...request, ["exec"]];
    const replies = await Promise.all(commands.map((argv) => redis.asker.value(argv)));
    return seenOf(replies.at(-1) as RespValue);
  }

  test("predicts the reply of Redis to each request that a collection client draws", {
    timeout: 120_000,
  }, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      await send([["flushall"]]);
      const requests = new CollectionRequests(new Random(BigInt(seed)), seed % 4 === 0);
      const state = new Keyspace(HOME_DATABASE);
      for (let step = 0; step < REQUESTS; step += 1) {
        const request = requests.next({ state, names: { near: ["a", "b", "c"], far: "d" } });
        const [expected, seen] = [execute(state, request), await send(request)];
        if (matches(expected, seen)) continue;
        expect.fail(`seed ${seed}: ${show(request)}\nRedis: ${showReply(seen)}\nmodel: ${showReply(expected)}`);
      }
    }
  });
});
