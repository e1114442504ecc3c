/**
 * What is sent, as words. Numbers of 12 digits, drawn anew for each command, take the place of `<key>`, `<member>` (one that is there),
 * `<new>` (one that nearly never is) and `<score>`.
 */
export type Words = readonly string[];

export interface Test {
  readonly name: string;
  /** They take turns. */
  readonly commands: readonly Words[];
  /** Commands that a connection sends at once. */
  readonly pipeline: number;
}

const VALUE = "v".repeat(80);
/** Members that one command of a filling has. */
export const MEMBERS_AT_ONCE = 50;

const test = (name: string, pipeline: number, ...commands: readonly string[]): Test => ({
  name: pipeline === 1 ? name : `${name}, pipeline ${pipeline}`,
  commands: commands.map((line) => line.replaceAll("<value>", VALUE).split(" ")),
  pipeline,
});

/** Of the small hash and set that each key has beside it. */
const FEW: readonly string[] = Array.from({ length: 20 }, (_, at) => `name:${at}`);

const many = (start: string, member: string): string => `${start}${` ${member}`.repeat(MEMBERS_AT_ONCE)}`;

const SET = "SET key:{<key>} <value>";
const GET = "GET key:{<key>}";

/** Strings alone. */
export const STRING_TESTS: readonly Test[] = [1, 16].flatMap((pipeline) => [
  test("SET", pipeline, SET),
  test("GET", pipeline, GET),
]);

/** Each family's everyday commands, beside SET and GET. */
export const typeTests = (pipeline: number): readonly Test[] => [
  test("SET", pipeline, SET),
  test("GET", pipeline, GET),
  test("HSET, an old field", pipeline, "HSET hash:{<key>} <member> <value>"),
  test("HSET, a new field", pipeline, "HSET hash:{<key>} <new> <value>"),
  test("HGET", pipeline, "HGET hash:{<key>} <member>"),
  test("HMGET, 5 fields", pipeline, "HMGET hash:{<key>} <member> <member> <member> <member> <member>"),
  test("HGETALL, 20 fields", pipeline, "HGETALL small:hash:{<key>}"),
  test("HLEN", pipeline, "HLEN hash:{<key>}"),
  test("LPUSH and RPOP in turn", pipeline, "LPUSH list:{<key>} <value>", "RPOP list:{<key>}"),
  test("LRANGE, the first 10", pipeline, "LRANGE list:{<key>} 0 9"),
  test("SADD, a new member", pipeline, "SADD set:{<key>} <new>"),
  test("SISMEMBER", pipeline, "SISMEMBER set:{<key>} <member>"),
  test("SMEMBERS, 20 members", pipeline, "SMEMBERS small:set:{<key>}"),
  test("ZADD, another score", pipeline, "ZADD sorted:{<key>} <score> <member>"),
  test("ZRANGE, the first 10", pipeline, "ZRANGE sorted:{<key>} 0 9"),
  test("ZREVRANGE, the last 10 with scores", pipeline, "ZREVRANGE sorted:{<key>} 0 9 WITHSCORES"),
  test("ZRANGEBYSCORE, 10 from a score on", pipeline, "ZRANGEBYSCORE sorted:{<key>} <score> +inf LIMIT 0 10"),
  test("ZSCORE", pipeline, "ZSCORE sorted:{<key>} <member>"),
  test("ZRANK", pipeline, "ZRANK sorted:{<key>} <member>"),
  test("XADD", pipeline, "XADD stream:{<key>} * field <value>"),
  test("XREVRANGE, the last 10", pipeline, "XREVRANGE stream:{<key>} + - COUNT 10"),
  test("XRANGE, the first 10", pipeline, "XRANGE stream:{<key>} - + COUNT 10"),
];

export const STRING_FILLING: readonly Test[] = [test("filling", 64, SET)];

/** Each command has MEMBERS_AT_ONCE members. */
export const TYPE_FILLING: readonly Test[] = [
  test("filling", 1, many("HSET hash:{<key>}", "<member> <value>")),
  test("filling", 1, many("RPUSH list:{<key>}", "<value>")),
  test("filling", 1, many("SADD set:{<key>}", "<member>")),
  test("filling", 1, many("ZADD sorted:{<key>}", "<score> <member>")),
  test("filling", 1, `HSET small:hash:{<key>} ${FEW.map((name) => `${name} <value>`).join(" ")}`),
  test("filling", 1, `SADD small:set:{<key>} ${FEW.join(" ")}`),
  // One, so that it exists.
  test("filling", 1, "XADD stream:{<key>} * field <value>"),
];
