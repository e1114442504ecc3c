/** Commands on cold collections prefetch the pages that they need, and few others. */
import { describe, expect, test, vi } from "vitest";
import { Entries, Replica } from "../../packages/server/src/core/execution/state-machine/testing/replica.ts";

const ELEMENTS = 3_000;
/** Two scans side by side need the most. One restart per page would be hundreds or thousands. */
const RESTARTS_MAX = 28;

const all = Array.from({ length: ELEMENTS }, (_, at) => at);
const some = all.filter((at) => at % 6 === 0);
const scoreOf = (at: number): number => (at * 7_919) % ELEMENTS;

/** Runs a command on a replica that has nothing in memory. Returns its reply, and what it fetched. */
function runCold(replica: Replica, log: Entries, line: string): { reply: string; restarts: number; pages: number } {
  replica.flush();
  replica.crash();
  const fetch = vi.spyOn(replica.keyspace, "fetch");
  const reply = runLogged(replica, log, line);
  const keys = new Set(fetch.mock.calls.flatMap(([needs]) => needs.map(({ key }) => key)));
  return { reply, restarts: fetch.mock.calls.length, pages: keys.size };
}

function runLogged(replica: Replica, log: Entries, line: string): string {
  const { index } = log.add(line);
  replica.apply(log);
  return replica.replies.get(`${index} 0`) as string;
}

function filled(lines: readonly string[]): [Replica, Entries] {
  const log = new Entries().raise();
  const replica = new Replica(1 << 30, { clockCheckBytes: 1 << 30 }, 65_536);
  for (let at = 0; at < lines.length; at += 1_000) log.add(...lines.slice(at, at + 1_000));
  replica.apply(log);
  log.logTimeMs += 10;
  return [replica, log];
}

describe.each([
  ["inline elements", 100],
  ["overflow pages", 1_100],
])("a command on a cold collection with %s restarts only a few times", (_, bytes) => {
  const text = (at: number): string => String(at).padEnd(bytes, "x");
  const each = (numbers: readonly number[], word: (at: number) => string): string => numbers.map(word).join(" ");
  const fields = each(some, (at) => `f${at}`);
  const members = each(some, text);
  const ids = each(some, (at) => `${at + 1}-0`);
  const families: Record<string, { fill: string[]; commands: string[] }> = {
    hash: {
      fill: [`hset k ${each(all, (at) => `f${at} ${text(at)}`)}`],
      commands: [
        `hexpire k 1000 fields ${some.length} ${fields}`,
        `hmget k ${fields}`,
        "hscan k 0 count 500",
        "hscan k 0 count 3000 match *7",
        "hgetall k",
        "exec hlen k ; hvals k",
        "hrandfield k 500 withvalues",
        "hrandfield k -500 withvalues",
        `hpersist k fields ${some.length} ${fields}`,
        `hset k ${each(some, (at) => `f${at} ${text(at + 1)}`)}`,
        `hdel k ${fields}`,
      ],
    },
    "hash with expired fields": {
      fill: [`hset k ${each(all, (at) => `f${at} ${text(at)}`)}`, `hpexpire k 1 fields ${some.length} ${fields}`],
      commands: ["hrandfield k 500 withvalues", "hrandfield k 3000 withvalues", "hgetall k", "end-members k 1000"],
    },
    set: {
      fill: [`sadd k ${each(all, text)}`, `sadd few ${each(some.slice(0, 100), text)}`, "copy k same"],
      commands: [
        "sscan k 0 count 500",
        "smembers k",
        `smismember k ${members}`,
        "srandmember k -500",
        "sinter k few",
        "sdiff k same",
        "sunion k same",
        `srem k ${members}`,
        `sadd k ${members}`,
        "spop k 500",
      ],
    },
    "sorted set": {
      fill: [`zadd k ${each(all, (at) => `${scoreOf(at)} ${text(at)}`)}`],
      commands: [
        "zrange k 0 -1",
        "zrange k +inf 1000 byscore rev",
        "zscan k 0 count 500",
        `zmscore k ${members}`,
        "zrandmember k 500",
        "zinterstore to 2 k k",
        `zadd k ${each(some, (at) => `${scoreOf(at + 3)} ${text(at)}`)}`,
        `zrem k ${members}`,
        "zpopmax k 500",
        "zremrangebyrank k 100 600",
      ],
    },
    list: {
      fill: [`rpush k ${each(all, text)}`],
      commands: ["lrange k 0 -1", `lpos k ${text(0)} rank -1`, `lrem k 0 ${text(2_000)}`, "lpop k 900", "rpop k 900"],
    },
    stream: {
      fill: [...all.map((at) => `xadd k ${at + 1}-0 f ${text(at)}`), "xgroup create k g 0"],
      commands: [
        "xrange k - +",
        "xrevrange k + - count 1000",
        "xreadgroup group g c streams k >",
        "xreadgroup group g c streams k 0",
        `xclaim k g d 0 ${ids}`,
        "xautoclaim k g e 0 0 count 500",
        `xack k g ${ids}`,
        `xdel k ${ids}`,
      ],
    },
  };

  test.each(Object.entries(families))("%s", (_family, { fill, commands }) => {
    const [cold, warm] = [filled(fill), filled(fill)];
    for (const line of commands) {
      const name = line.slice(0, 30);
      const { reply, restarts } = runCold(...cold, line);
      expect(reply === runLogged(...warm, line), name).toBe(true);
      expect.soft(restarts, name).toBeLessThanOrEqual(RESTARTS_MAX);
    }
  });
});

test("a command that reads few large elements fetches few others", () => {
  const [replica, log] = filled(all.slice(0, 100).map((at) => `rpush k ${String(at).padEnd(100_000, "x")}`));
  // The counts include the head row.
  expect(runCold(replica, log, "lindex k 5").pages).toBe(2);
  expect(runCold(replica, log, "lrange k 5 6").pages).toBeLessThanOrEqual(9);
});
