import type { Command, Steps } from "./zone-scenario.ts";

/** Returns a random key with this prefix. */
type KeyOf = (prefix: string) => string;

export interface ApplicationLoad {
  readonly name: string;
  /** By default, each caller has its own connection. */
  readonly callers?: "one" | "share a connection";
  readonly operation: (keyOf: KeyOf) => Steps;
  /** What a further client in each zone does meanwhile. */
  readonly background?: () => Steps;
}

const words = (line: string): Command => line.split(" ") as Command;
const multi = (...lines: string[]): Command[] => ["multi", ...lines, "exec"].map(words);
const mget = (keyOf: KeyOf, length: number): Command => ["mget", ...Array.from({ length }, () => keyOf("session"))];

function* once(...commands: Command[]): Steps {
  yield commands;
}

const LIMIT = "return {redis.call('incr', KEYS[1]), redis.call('pttl', KEYS[1])}";
const UNLOCK = "if redis.call('get', KEYS[1]) == 'owner' then return redis.call('del', KEYS[1]) end";
/** A node routes a script differently once it has seen it often. */
export const FREQUENT_SCRIPTS: readonly string[] = [LIMIT, UNLOCK];

const limit = (keyOf: KeyOf): Steps => once(["eval", LIMIT, "1", keyOf("limit")]);
const enqueue = (): Steps => once(...multi("sadd queues default", "lpush queue:default x", "incr stat:queued"));

function* session(keyOf: KeyOf): Steps {
  const key = keyOf("session");
  yield [["get", key]];
  yield [words(`set ${key} x ex 3600`)];
}

function* webRequest(keyOf: KeyOf): Steps {
  yield* limit(keyOf);
  yield* session(keyOf);
  yield [mget(keyOf, 5)];
  if (keyOf("request").endsWith("0")) yield* enqueue();
}

function* createIfMissing(keyOf: KeyOf): Steps {
  const [account, entry] = [keyOf("account"), keyOf(keyOf("entry"))];
  yield [["watch", account, entry]];
  yield [["mget", account, entry]];
  yield multi(`set ${account} 1`, `set ${entry} x`, "incr entries");
}

function* slidingWindow(keyOf: KeyOf): Steps {
  const key = keyOf("window");
  yield multi(`zremrangebyscore ${key} 0 1`, `zadd ${key} 2 x`, `zcard ${key}`, `expire ${key} 3600`);
}

function* lock(keyOf: KeyOf): Steps {
  const key = keyOf("lock");
  yield [words(`set ${key} owner nx px 30000`)];
  yield [["eval", UNLOCK, "1", key]];
}

const ADD_JOB = `local id = redis.call('incr', KEYS[1]) redis.call('hset', ARGV[1] .. id, 'data', 'x')
  redis.call('lpush', KEYS[2], id) redis.call('zadd', KEYS[4], 0, id)`;
const TAKE_JOB = `local id = redis.call('rpoplpush', KEYS[2], KEYS[3])
  redis.call('hincrby', ARGV[1] .. id, 'attempts', 1)`;
const FINISH_JOB = "redis.call('del', ARGV[1] .. redis.call('rpop', KEYS[3]))";

/** The steps of a job in BullMQ. The library itself uses real timers and clocks, so its runs would differ. */
function* job(prefix: string): Steps {
  const keys = ["id", "wait", "active", "marker"].map((name) => prefix + name);
  yield [["eval", ADD_JOB, "4", ...keys, prefix]];
  yield [["bzpopmin", `${prefix}marker`, "5"]];
  for (const script of [TAKE_JOB, FINISH_JOB]) yield [["eval", script, "4", ...keys, prefix]];
}

const SHARED = { callers: "share a connection" } as const;

export const APPLICATION_LOADS: readonly ApplicationLoad[] = [
  { name: "GET, one at a time", callers: "one", operation: (keyOf) => once(["get", keyOf("key")]) },
  { name: "SET, one at a time", callers: "one", operation: (keyOf) => once(["set", keyOf("key"), "x"]) },
  { name: "MULTI, one at a time", callers: "one", operation: enqueue },
  { name: "MULTI", operation: enqueue },
  { name: "MULTI on a contended key", operation: enqueue, background: () => once(words("incr stat:queued")) },
  {
    name: "MULTI of three GETs",
    operation: (keyOf) => once(...multi(...["a", "b", "c"].map((name) => `get ${keyOf(name)}`))),
  },
  { name: "WATCH, MGET, EXEC", operation: createIfMissing },
  { name: "MGET", operation: (keyOf) => once(mget(keyOf, 20)) },
  { name: "job", operation: () => job("bull:mail:") },
  { name: "job with a hash tag", operation: () => job("{bull}:mail:") },
  { name: "rate limiter", operation: limit },
  { name: "sliding window", operation: slidingWindow },
  { name: "web request, shared connection", ...SHARED, operation: webRequest },
  { name: "session, shared connection", ...SHARED, operation: session },
  { name: "lock, shared connection", ...SHARED, operation: lock },
];
