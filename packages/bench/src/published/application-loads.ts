import { afterSeconds, closedLoop } from "@sherd/testkit";
import { type ChainableCommander, Redis } from "ioredis";
import { SeededRandom } from "sherd/core/base";
import { HOST } from "../redis/load.ts";
import { measureJobs } from "./bullmq.ts";
import type { Runner } from "./rounds.ts";

export interface ApplicationLoad {
  readonly name: string;
  run(port: number, seconds: number, seed: number): ReturnType<Runner["run"]>;
}

type Step = (client: Redis, random: SeededRandom) => Promise<unknown>;

const CALLERS = 32;
/** The number of sessions, of rate limits and of locks. */
const USERS = 10_000;
const WINDOWS = 1_000;
/** The number of profiles, and of rankings. */
const COLLECTIONS = 1_000;
const PROFILE = { name: "Ada", email: "ada@example.com", plan: "free", locale: "en", theme: "dark" };
const RANKING = Array.from({ length: 10 }, (_, score) => [score, `player:${score}`]).flat();
const SESSION = "x".repeat(500);
const SESSION_SECONDS = 3_600;
const JOB = "x".repeat(200);
const LIMITER =
  "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], 60000) end return {n, redis.call('pttl', KEYS[1])}";
const UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

/** The clients never reconnect or resend, so every failure reaches the caller. */
async function withClients<Result>(
  port: number,
  count: number,
  use: (clients: readonly Redis[]) => Promise<Result>,
): Promise<Result> {
  const clients = Array.from({ length: count }, () => new Redis({ host: HOST, port, retryStrategy: () => null }));
  try {
    await Promise.all(clients.map((client) => client.ping()));
    return await use(clients);
  } finally {
    for (const client of clients) client.disconnect();
  }
}

async function execute(batch: ChainableCommander): Promise<void> {
  const replies = await batch.exec();
  if (replies === null) throw new Error("a transaction was aborted");
  for (const [error] of replies) if (error) throw error;
}

/** Stores all sessions, profiles and rankings, so that a slow system reads as many values as a fast one. */
export const fillSessions = (port: number): Promise<void> =>
  withClients(port, CALLERS, async (clients) => {
    const batches = clients.map((client) => client.pipeline());
    for (let user = 0; user < USERS; user += 1) {
      batches[user % CALLERS]?.set(`session:${user}`, SESSION, "EX", SESSION_SECONDS);
    }
    for (let at = 0; at < COLLECTIONS; at += 1) {
      batches[at % CALLERS]?.hset(`profile:${at}`, PROFILE).zadd(`ranking:${at}`, ...RANKING);
    }
    await Promise.all(batches.map(execute));
  });

const limit: Step = (client, random) => client.eval(LIMITER, 1, `limit:${random.below(USERS)}`);

const session: Step = async (client, random) => {
  const key = `session:${random.below(USERS)}`;
  if ((await client.get(key)) !== SESSION) throw new Error(`${key} does not have the value that was stored`);
  await (random.below(10) === 0
    ? client.set(key, SESSION, "EX", SESSION_SECONDS)
    : client.expire(key, SESSION_SECONDS));
};

/** Adds a command to every fifth session, which makes it about a tenth of all commands. */
const sessionWith =
  (other: Step): Step =>
  async (client, random) => {
    await session(client, random);
    if (random.below(5) === 0) await other(client, random);
  };

const readProfile: Step = async (client, random) => {
  const { name } = await client.hgetall(`profile:${random.below(COLLECTIONS)}`);
  if (name !== PROFILE.name) throw new Error("HGETALL did not find a profile that was stored");
};

const readRanking: Step = async (client, random) => {
  const players = await client.zrange(`ranking:${random.below(COLLECTIONS)}`, "0", "9");
  if (players.length === 0) throw new Error("ZRANGE did not find a ranking that was stored");
};

const publish: Step = (client) => client.publish("news", JOB);
const ping: Step = (client) => client.ping();

const readSessions = async (client: Redis, random: SeededRandom, count: number): Promise<void> => {
  const values = await client.mget(Array.from({ length: count }, () => `session:${random.below(USERS)}`));
  if (values.includes(null)) throw new Error("MGET did not find a session that was stored");
};

const enqueue: Step = (client) =>
  execute(client.multi().sadd("queues", "default").lpush("queue:default", JOB).incr("stat:queued"));

const request: Step = async (client, random) => {
  await limit(client, random);
  await session(client, random);
  await readSessions(client, random, 5);
  if (random.below(10) === 0) await enqueue(client, random);
};

const lock: Step = async (client, random) => {
  const key = `lock:${random.below(USERS)}`;
  if (await client.set(key, "owner", "PX", 5_000, "NX")) await client.eval(UNLOCK, 1, key, "owner");
};

const slideWindow: Step = (client, random) => {
  const [key, nowMs] = [`window:${random.below(WINDOWS)}`, Date.now()];
  const batch = client.multi().zremrangebyscore(key, 0, nowMs - 1_000);
  return execute(
    batch
      .zadd(key, nowMs, `${nowMs}-${random.below(1e6)}`)
      .zcard(key)
      .expire(key, 60),
  );
};

/** Runs `step` in a closed loop for each caller. The callers share the connections. */
const loop =
  (connections: number, callers: number, step: Step): ApplicationLoad["run"] =>
  (port, seconds, seed) =>
    withClients(port, connections, async (clients) => {
      const randoms = Array.from({ length: callers }, (_, caller) => new SeededRandom(seed, caller));
      const { count, perSecond, p99Ms } = await closedLoop(callers, afterSeconds(seconds), (caller) =>
        step(clients[caller % connections] as Redis, randoms[caller] as SeededRandom),
      );
      return { operations: count, perSecond, p99Ms };
    });

const shared = (step: Step): ApplicationLoad["run"] => loop(1, CALLERS, step);
const pooled = (step: Step): ApplicationLoad["run"] => loop(CALLERS, CALLERS, step);
const jobs =
  (prefix: string): ApplicationLoad["run"] =>
  (port, seconds) =>
    measureJobs(port, prefix, CALLERS, seconds);

/** The loads that need sherd's coordinator come first and in a row, so that it stays on the client's node. */
export const APPLICATION_LOADS: readonly [ApplicationLoad, ...ApplicationLoad[]] = [
  { name: "web request, shared connection", run: shared(request) },
  { name: "MULTI on three keys, one at a time", run: loop(1, 1, enqueue) },
  { name: "MULTI on three keys, pool", run: pooled(enqueue) },
  { name: "BullMQ job", run: jobs("bull") },
  { name: "BullMQ job with a hash tag", run: jobs("{bull}") },
  { name: "MGET of 20 keys, pool", run: pooled((client, random) => readSessions(client, random, 20)) },
  { name: "session, shared connection", run: shared(session) },
  { name: "session with HGETALL, shared connection", run: shared(sessionWith(readProfile)) },
  { name: "session with ZRANGE, shared connection", run: shared(sessionWith(readRanking)) },
  { name: "session with PUBLISH, shared connection", run: shared(sessionWith(publish)) },
  { name: "session with PING, shared connection", run: shared(sessionWith(ping)) },
  { name: "rate limiter, shared connection", run: shared(limit) },
  { name: "rate limiter, pool", run: pooled(limit) },
  { name: "sliding window, pool", run: pooled(slideWindow) },
  { name: "lock, shared connection", run: shared(lock) },
];
