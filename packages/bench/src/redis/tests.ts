/**
 * A command's name and arguments. For each command, these placeholders are replaced by random 12-digit numbers:
 * `<key>`, `<member>` (an existing element), `<new>` (almost always a new element) and `<score>`. `<same>` is the key
 * of the previous command.
 */
export type CommandTemplate = readonly string[];

export interface Test {
  readonly name: string;
  /** The commands, which are sent in rotation. */
  readonly commands: readonly CommandTemplate[];
  /** The number of commands that a connection sends in one batch. */
  readonly pipeline: number;
}

const VALUE = "v".repeat(80);
/** The maximum number of elements per command while the data is being loaded. */
export const MEMBERS_AT_ONCE_MAX = 50;

const FILLING_PIPELINE = 16;

const test = (name: string, pipeline: number, ...commands: readonly string[]): Test => ({
  name: pipeline === 1 ? name : `${name}, pipeline ${pipeline}`,
  commands: commands.map((line) => line.replaceAll("<value>", VALUE).split(" ")),
  pipeline,
});

/** The elements of the small hash and the small set that exist for each key number. */
const FEW: readonly string[] = Array.from({ length: 20 }, (_, at) => `name:${at}`);

const SET = "SET key:{<key>} <value>";
const GET = "GET key:{<key>}";

/** The tests for strings. */
export const STRING_TESTS: readonly Test[] = [1, 16].flatMap((pipeline) => [
  test("SET", pipeline, SET),
  test("GET", pipeline, GET),
]);

/** The common commands of each data type, plus SET and GET. */
export const typeTests = (pipeline: number): readonly Test[] => [
  test("SET", pipeline, SET),
  test("GET", pipeline, GET),
  test("HSET, an old field", pipeline, "HSET hash:{<key>} <member> <value>"),
  test("HSET, a new field", pipeline, "HSET hash:{<key>} <new> <value>"),
  test("HGET", pipeline, "HGET hash:{<key>} <member>"),
  test("HMGET, 5 fields", pipeline, "HMGET hash:{<key>} <member> <member> <member> <member> <member>"),
  test("HGETALL, 20 fields", pipeline, "HGETALL small:hash:{<key>}"),
  test("HLEN", pipeline, "HLEN hash:{<key>}"),
  test("LPUSH and RPOP in turn", pipeline, "LPUSH list:{<key>} <value>", "RPOP list:{<same>}"),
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

/** The commands that load the collections, each with `members` elements. */
export const typeFilling = (members: number): readonly Test[] => [
  test("filling", FILLING_PIPELINE, `HSET hash:{<key>}${" <member> <value>".repeat(members)}`),
  test("filling", FILLING_PIPELINE, `RPUSH list:{<key>}${" <value>".repeat(members)}`),
  test("filling", FILLING_PIPELINE, `SADD set:{<key>}${" <member>".repeat(members)}`),
  test("filling", FILLING_PIPELINE, `ZADD sorted:{<key>}${" <score> <member>".repeat(members)}`),
  test("filling", FILLING_PIPELINE, `HSET small:hash:{<key>} ${FEW.map((name) => `${name} <value>`).join(" ")}`),
  test("filling", FILLING_PIPELINE, `SADD small:set:{<key>} ${FEW.join(" ")}`),
  // Add entries so that the stream exists.
  test("filling", FILLING_PIPELINE, "XADD stream:{<key>} * field <value>"),
];
