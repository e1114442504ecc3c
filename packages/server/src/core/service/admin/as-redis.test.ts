import { RespError, type RespValue } from "@sherd/client/protocol";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { latin1Bytes, utf8 } from "../../base/index.ts";
import { RedisOracle, redisVersion } from "../../execution/commands/testing/redis.ts";
import type { Shown } from "../connection/testing/fake-client.ts";
import { world } from "../connection/testing/world.ts";

/** Commands whose replies, including errors, must be identical to Redis'. */
const SAME = [
  "acl cat nosuch x",
  "acl genpass 0",
  "acl genpass 1 x",
  "acl genpass x",
  "acl log -1",
  "acl log 1 x",
  "client foo",
  "client getname",
  "client getname x",
  "client getredir",
  "client info x",
  "client kill",
  "client kill 1.1.1.1:1",
  "client kill addr 1.1.1.1:1",
  "client kill foo bar",
  "client kill id 0",
  "client kill id 99999",
  "client kill id x",
  "client kill id x type",
  "client kill type foo user",
  "client kill laddr 1.1.1.1:1 type normal",
  "client kill skipme maybe",
  "client kill type foo",
  "client kill type normal skipme yes",
  "client kill user eve",
  "client list foo",
  "client list id",
  "client list id -1",
  "client list id x",
  "client list type foo",
  "client list type pubsub",
  "client no-evict foo",
  "client no-evict on",
  "client pause -1",
  "client pause 10 all x",
  "client pause 10 foo",
  "client pause x",
  "client reply foo",
  "client reply on",
  "client tracking foo",
  "client tracking off",
  "client tracking off bcast",
  "client tracking off x",
  "client trackinginfo",
  "client unblock 99",
  "client unblock 99 foo",
  "client unblock x",
  "client unpause",
  "command count x",
  "command getkeys nosuch a b",
  "command getkeys ping a",
  "command getkeys eval x 0",
  "command getkeys eval x 1 a b",
  "command getkeys eval x 3 a",
  "command getkeys sintercard 2 a b",
  "command getkeys xread a b c",
  "command getkeys xread block 0 streams a b 0 0",
  "command getkeys xreadgroup group g c block 100 streams a >",
  "command getkeys zunion 2 a",
  "command getkeys zunionstore d 2 a b",
  "command getkeysandflags blmpop 0 2 a b left",
  "command getkeysandflags eval x 1 a b",
  "command getkeysandflags xread streams a 0",
  "command getkeysandflags zunionstore d 2 a b",
  "command list filterby pattern config*",
  "command list filterby module nosuch",
  "command list filterby foo bar",
  "config foo",
  "config get *-priority",
  "config get nosuch",
  "config get slowlog-max-len timeout",
  "config resetstat",
  "config set activedefrag maybe",
  "config set hz -1",
  "config set hz x",
  "config set list-max-ziplist-size -3",
  "config get list-max-*",
  "config set latency-monitor-threshold x",
  "config set nosuch 1",
  "config set oom-score-adj maybe",
  "config set replica-priority 3",
  "config set slave-priority 4 replica-priority 5",
  "config get *-priority",
  "config set stream-node-max-bytes 1mb",
  "config set stream-node-max-bytes 1k",
  "config get stream-node-max-bytes",
  "config set notify-keyspace-events foo",
  "config set notify-keyspace-events KEA",
  "config get notify-keyspace-events",
  "config set notify-keyspace-events gxE",
  "config get notify-keyspace-events",
  "config set save 1",
  "config set slowlog-max-len -1 x",
  "config set tcp-keepalive -1",
  "config set timeout",
  "config set timeout -1",
  "config set timeout 1 maxmemory",
  "config set timeout 1 timeout 2",
  "config set timeout 7 slowlog-max-len 9",
  "config get timeout slowlog-max-len",
  "config set timeout 0 slowlog-max-len 128",
  "config set timeout x",
  "function delete a",
  "function flush",
  "function flush foo",
  "function flush foo bar",
  "function foo",
  "function kill",
  "function list",
  "function list foo",
  "function list libraryname",
  "function list withcode",
  "function list withcode withcode",
  "hello -1",
  "hello x",
  "latency graph nosuch",
  "latency history nosuch",
  "latency latest",
  "latency reset",
  "latency reset nosuch",
  "memory foo",
  "memory purge",
  "memory usage",
  "memory usage nosuch foo 1",
  "memory usage nosuch samples -1",
  "memory usage nosuch samples x",
  "module",
  "module foo",
  "module list x",
  "object encoding",
  "object foo",
  "object freq",
  "pubsub channels a b",
  "pubsub shardchannels a b",
  "script exists a b",
  "script flush",
  "script flush foo",
  "script flush foo bar",
  "script foo",
  "script kill",
  "slowlog foo",
  "slowlog get -2",
  "slowlog get 1 2",
  "slowlog get x",
  "slowlog len x",
  "wait 0 10",
  "wait 1 -1",
  "wait 1 x",
  "wait x 10",
];

function shown(value: RespValue): Shown {
  if (value instanceof Uint8Array) return utf8(value);
  if (value instanceof RespError) return `-${value.message}`;
  return Array.isArray(value) ? value.map(shown) : (value as Shown);
}

/** The order of names and of settings is not significant. */
const byText = (left: string, right: string): number => (left < right ? -1 : 1);
const sorted = (line: string, answer: Shown): Shown =>
  /^(command list|config get)/.test(line) && Array.isArray(answer) ? [...(answer as string[])].sort(byText) : answer;

const version = redisVersion();
if (version === undefined) console.warn("SKIPPED: replies compared with Redis'; no redis-server 7 on this machine");

describe.skipIf(version === undefined)("as Redis", () => {
  let redis: RedisOracle;
  beforeAll(async () => {
    redis = await RedisOracle.start();
  });
  afterAll(() => redis.stop());

  const ask = async (line: string): Promise<Shown> => shown(await redis.value(line.split(" ").map(latin1Bytes)));

  test("replies to administrative commands are the same", async () => {
    const { client, node } = world();
    node.holding = () => ({ applied: 1, own: 1, matched: [] });
    for (const line of SAME) {
      expect(sorted(line, client.ask(...line.split(" "))), line).toEqual(sorted(line, await ask(line)));
    }
  });

  test("CONFIG SET knows every Redis setting, and either accepts the value or gives a reason", async () => {
    const { client } = world();
    const theirs = (await ask("config get *")) as string[];
    for (let at = 0; at < theirs.length; at += 2) {
      const [name, value] = theirs.slice(at, at + 2) as [string, string];
      expect(client.ask("CONFIG", "SET", name, value), name).not.toMatch(/Unknown option/);
    }
  });

  test("SLOWLOG entries, CLIENT LIST fields and INFO field names have the same form", async () => {
    const { client } = world();
    const fields = (line: Shown): string[] =>
      (line as string)
        .trim()
        .split(" ")
        .map((field) => field.split("=")[0] as string);
    const theirs = fields(await ask("client info"));
    const ours = fields(client.ask("CLIENT", "INFO"));
    // `argv-mem` and the like have no meaning in sherd. The library's name and version were added in Redis 7.2.
    const both = theirs.filter((field) => ours.includes(field));
    expect(ours.filter((field) => both.includes(field))).toEqual(both);
    expect(both).toHaveLength(ours.length - ["watch", "lib-name", "lib-ver"].length);

    for (const line of ["config set slowlog-log-slower-than 0", "echo x", "slowlog get 1"]) await ask(line);
    const entry = ((await ask("slowlog get 1")) as Shown[][])[0] as Shown[];
    for (const argv of [["CONFIG", "SET", "slowlog-log-slower-than", "0"], ["COMMAND"]]) client.ask(...argv);
    const slow = (client.ask("SLOWLOG", "GET", "1") as Shown[][])[0] as Shown[];
    expect(slow.map((part) => typeof part)).toEqual(entry.map((part) => typeof part));

    const names = (text: Shown): string[] =>
      [...(text as string).matchAll(/^(\w+):/gm)].map((match) => match[1] as string);
    const known = new Set(names(await ask("info everything")));
    const own = new Set(names(client.ask("INFO", "everything")));
    const varying = /^(cmdstat|latency_percentiles_usec|errorstat)_/;
    expect([...known].filter((name) => !own.has(name) && !varying.test(name) && !NOT_KNOWN.has(name))).toEqual([]);
    const redisSections = ["memory", "persistence", "replication", "cpu"];
    for (const name of names(client.ask("INFO", ...redisSections))) {
      if (!OWN_FIELDS.has(name)) expect([...known], name).toContain(name);
    }
  });
});

const OWN_FIELDS: ReadonlySet<string> = new Set([
  "data_size",
  "data_size_human",
  "data_size_complete",
  "max_data_size",
  "max_data_size_human",
  "shards_led",
]);

/** The INFO fields of Redis that sherd does not measure, and therefore omits. */
const NOT_KNOWN: ReadonlySet<string> = new Set(
  `allocator_active allocator_allocated allocator_frag_bytes allocator_frag_ratio allocator_resident allocator_rss_bytes
  allocator_rss_ratio atomicvar_api executable expire_cycle_cpu_milliseconds expired_stale_perc expired_time_cap_reached_count
  gcc_version lru_clock mem_cluster_links monotonic_clock multiplexing_api reply_buffer_expands reply_buffer_shrinks
  rss_overhead_bytes rss_overhead_ratio total_reads_processed total_writes_processed used_cpu_sys_main_thread
  used_cpu_user_main_thread used_memory_startup`.split(/\s+/),
);
