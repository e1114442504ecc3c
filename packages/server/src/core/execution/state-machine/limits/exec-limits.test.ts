import { expect, test } from "vitest";
import { Entries, Replica } from "../testing/replica.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";

/** A transaction for each type. Some commands delete their key, and some change pages. */
const LINES = {
  string: "set a 1 ; append a 2 ; copy a b ; rename b c ; getdel a ; del c d ; set d 1 px 5 ; getex d persist ; del d",
  hash: "hset {k}hash 7 x ; hdel {k}hash 8 ; hset a f 1 ; hdel a f ; hget {k}hash 7 ; copy {k}hash b ; del b",
  list: "lpush a 1 2 3 ; lpop a 3 ; lmove {k}list a left right ; rpop a ; lpush {k}list x ; copy {k}list b ; del b",
  set: "sadd {k}set x ; srem {k}set 7 ; spop {k}set ; smove {k}set a 9 ; srem a 9 ; sunionstore a {k}set ; del a",
  sorted: "zadd {k}sorted 5 7 ; zrem {k}sorted 8 ; zpopmin {k}sorted ; zrangestore a {k}sorted 0 5 ; del a",
  stream: "xadd {k}stream * a b ; xdel {k}stream 5-0 ; xtrim {k}stream maxlen 100 ; copy {k}stream b ; del b",
} as const;

const filled = (line: (at: number) => string): string[] => Array.from({ length: 300 }, (_, at) => line(at));

test.each(Object.entries(LINES))("an EXEC that reaches a limit at any point has no effect: %s", (_, line) => {
  const log = new Entries().raise();
  log.add(...filled((at) => `hset {k}hash ${at} value-${at}`), ...filled((at) => `rpush {k}list value-${at}`));
  log.add(...filled((at) => `sadd {k}set ${at}`), ...filled((at) => `zadd {k}sorted ${at} ${at}`));
  log.add(...filled((at) => `xadd {k}stream ${at + 1}-0 f value-${at}`));
  const limits = { ...COMMAND_LIMITS };
  const replica = new Replica(1 << 30, { command: limits });
  const last = (): string => [...replica.replies.values()].at(-1) as string;
  replica.apply(log);
  for (const [what, step] of [
    ["rowsMax", 1],
    ["workBytesMax", 499],
  ] as const) {
    let refused = 0;
    for (limits[what] = step; ; limits[what] += step) {
      const { keys } = replica.machine.keyspace;
      log.add(`exec ${line}`);
      replica.apply(log);
      if (last().startsWith("[")) break;
      expect([last().slice(0, 45), replica.machine.keyspace.keys]).toEqual([
        "(error) ERR SHERD_TRANSACTION_TOO_COSTLY: Thi",
        keys,
      ]);
      refused += 1;
    }
    expect(refused).toBeGreaterThan(1);
    limits[what] = COMMAND_LIMITS[what];
  }
});
