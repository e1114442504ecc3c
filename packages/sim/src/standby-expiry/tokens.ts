/** The keys of a run, and the requests that write and read them. The tags `a` and `b` are in different shards. */

import type { Argv, Expected } from "../checkers/model/index.ts";

/** Commands that are sent together, and the last one's reply while the TTLs last and after their end. */
export interface Read {
  readonly commands: readonly Argv[];
  readonly live: Expected;
  readonly expired: Expected;
}

const transaction = (...commands: readonly Argv[]): Argv[] => [["multi"], ...commands, ["exec"]];

const TAGS = ["{a}", "{b}"] as const;
const TOKENS = TAGS.map((tag) => `${tag}token`);

/** One field of each `session` has no TTL, and a `lease` has no such field. Database 1 has a single key. */
export const store = (expiryMs: number): Argv[] =>
  transaction(
    ...TAGS.flatMap((tag) => [
      ["set", `${tag}token`, "1", "pxat", String(expiryMs)],
      ["hset", `${tag}session`, "kept", "1"],
      ["hsetex", `${tag}session`, "pxat", String(expiryMs), "fields", "1", "field", "1"],
      ["hsetex", `${tag}lease`, "pxat", String(expiryMs), "fields", "1", "field", "1"],
    ]),
    ["select", "1"],
    ["set", "only", "1", "pxat", String(expiryMs)],
    ["select", "0"],
  );

/** Returns transactions for one shard or for the coordinator. Each has its reply if it finds all keys and fields. */
export function renewals(expiryMs: number, isAcrossShards: boolean): { commands: Argv[]; reply: Expected }[] {
  const at = String(expiryMs);
  const groups = isAcrossShards ? [TAGS] : TAGS.map((tag) => [tag]);
  const ofTags = groups.map((tags) => ({
    commands: transaction(
      ...tags.flatMap((tag) => [
        ["rename", `${tag}token`, `${tag}staged`],
        ["rename", `${tag}staged`, `${tag}token`],
        ["pexpireat", `${tag}token`, at],
        ["hpexpireat", `${tag}session`, at, "fields", "1", "field"],
        ["hpexpireat", `${tag}lease`, at, "fields", "1", "field"],
      ]),
    ),
    reply: tags.flatMap(() => ["OK", "OK", 1, [1], [1]]),
  }));
  const commands = transaction(["select", "1"], ["pexpireat", "only", at], ["select", "0"]);
  return [...ofTags, { commands, reply: ["OK", 1, "OK"] }];
}

const read = (line: string, live: Expected, expired: Expected): Read => ({
  commands: [line.split(" ")],
  live,
  expired,
});
const script = (text: string, ...rest: string[]): Argv[] => [["eval", `return ${text}`, ...rest]];

export const READS: readonly Read[] = [
  ...TAGS.flatMap((tag) => [
    read(`get ${tag}token`, "1", null),
    read(`type ${tag}token`, "string", "none"),
    read(`keys ${tag}token`, [`${tag}token`], []),
    read(`hget ${tag}session field`, "1", null),
    read(`hkeys ${tag}session`, ["kept", "field"], ["kept"]),
    read(`hgetall ${tag}lease`, ["field", "1"], []),
    { commands: script("math.min(redis.call('pttl', KEYS[1]), 0)", "1", `${tag}token`), live: 0, expired: -2 },
    {
      commands: transaction(["get", `${tag}token`], ["hexists", `${tag}session`, "field"]),
      live: ["1", 1],
      expired: [null, 0],
    },
  ]),
  read(`mget ${TOKENS.join(" ")}`, ["1", "1"], [null, null]),
  read(`exists ${TOKENS.join(" ")}`, 2, 0),
  {
    commands: transaction(["get", "{a}token"], ["hexists", "{b}session", "field"]),
    live: ["1", 1],
    expired: [null, 0],
  },
  { commands: script("redis.call('exists', unpack(ARGV))", "0", ...TOKENS), live: 2, expired: 0 },
  { commands: script("#redis.call('keys', '*token')", "0"), live: 2, expired: 0 },
  { commands: script("#redis.call('scan', 0, 'match', '*token')[2]", "0"), live: 2, expired: 0 },
  { commands: [["select", "1"], ["randomkey"]], live: "only", expired: null },
  { commands: [["readonly"], ["get", "{a}token"]], live: "1", expired: null },
];

/** Except on a standby, a read behind a write to its shard is logged, once the connection has had small replies. */
export const READ_BEHIND_WRITE: readonly Argv[] = Array.from({ length: 16 }, () => [
  ["del", "{a}none"],
  ["get", "{a}token"],
]).flat();
