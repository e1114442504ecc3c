import { expect } from "vitest";
import { groupId, SLOT_COUNT, term } from "../../packages/server/src/core/base/index.ts";
import { TransactionEncoder, transactions } from "../../packages/server/src/core/execution/commands/index.ts";
import { LOGGED_READ_OPCODES_FROM } from "../../packages/server/src/core/execution/commands/machinery/spec/logged-reads.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { CHECK_PROGRESS_CODEC, Opcode } from "../../packages/server/src/core/execution/state-machine/index.ts";
import {
  type Job,
  type Parsed,
  parse,
} from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { inScript, type Recorder } from "./recorder.ts";

const ESCALATED = "NEEDS COORDINATOR";
const parsed = (job: Job | string): Parsed => parse(typeof job === "string" ? job.split(" ") : job) as Parsed;
const repeat = (count: number, call: string): string[] => [
  "eval",
  `for i = 1, ${count} do redis.call(${call}) end`,
  "0",
];

/** Scripts that read the time within one millisecond, on a shard, on the coordinator, and after a move. */
export function scriptTimes(recorder: Recorder): void {
  const { cluster } = recorder;
  const script = "for _, key in ipairs(KEYS) do redis.call('sadd', key, table.concat(redis.call('time'), ' ')) end";
  const [one, both] = [
    ["eval", script, "1", "{a}times"],
    ["eval", script, "2", "{a}times", "{b}times"],
  ];
  recorder.log({ exec: [one, one] });
  for (let run = 0; run < 2; run += 1) cluster.run(both);
  cluster.direct(one);
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: groupId(1) }]);
  cluster.finishMoves();
  recorder.log(one);
  recorder.expect(inScript(["scard", "{a}times"]), "6");
}

/** A shard escalates a script that uses a count of subscribers, and the coordinator logs only the effects. */
export function countedSubscribers(recorder: Recorder): void {
  const { cluster } = recorder;
  cluster.subscribersOf = () => 3;
  for (const call of ["'publish', 'c', 'm'", "'spublish', 'c', 'm'", "'pubsub', 'numsub', 'c'"]) {
    const job = ["eval", `local n = cjson.encode(redis.call(${call})) redis.call('set', 'b', n) return n`, "0"];
    recorder.expect(job, ESCALATED);
    expect.soft(cluster.run(job), call).toContain("3");
  }
}

/** Reads of streams that earlier levels have ended after 10,000 entries. */
export function longStreamReads(recorder: Recorder): void {
  const count = 10_500;
  const last = `${count}-1`;
  recorder.log(repeat(count, "'xadd', 's', i .. '-1', 'f', 'v'"));
  recorder.expect("xgroup create s g 0", "OK");
  recorder.expect(inScript(["xread", "streams", "s", "0"]), last);
  recorder.expect("xreadgroup group g c streams s >", last);
  recorder.expect(`xautoclaim s g d 0 0 count ${count}`, last);
  recorder.expect(`xclaim s g c 0 ${last} idle 900000`, last);
  recorder.expect("xreadgroup group g e count 1 claim 800000 streams s >", last);
  recorder.expect("xautoclaim s g e 800000 0 count 2050 justid", '"0-0"');
}

/** The replies that level 9 has corrected, and the terms in the progress of a check. */
export function correctedResults(recorder: Recorder): void {
  for (const line of ["zadd one 5 m", "zadd two inf m 1 n", "zinterstore both 2 one two weights 1 0"])
    recorder.log(line);
  recorder.expect(inScript(["zscore", "both", "m"]), '"0"');
  recorder.log(repeat(128, "'sadd', 'set', i .. ('m'):rep(60)"));
  recorder.log(repeat(128, "'zadd', 'zset', i % 7, i .. ('m'):rep(60)"));
  recorder.expect(inScript(["sscan", "set", "0"]), '["0" ');
  recorder.expect(inScript(["zscan", "zset", "0"]), '["0" ');
  recorder.expect(inScript(["object", "idletime", "set"]), "is not known within");
  const times = { request: 1, endedRequest: 1, endedAtMs: 5, completeAtMs: 5 };
  const progress = { ...times, next: undefined, rows: 9, missed: [], equalSoFarTerm: term(3), equalTerm: term(2) };
  expect.soft(shown(recorder.operation(Opcode.compareProgress, [CHECK_PROGRESS_CODEC.encode(progress)]))).toBe("OK");
}

/** Logged reads and the bounded commands of a transaction, within their limits and beyond them. */
export function boundedCommands(recorder: Recorder): void {
  recorder.log(repeat(30, "'rpush', '{n}small', ('x'):rep(1000)"));
  recorder.log(repeat(1_200, "'rpush', '{n}large', ('x'):rep(1000)"));
  const reads: [Job | string, string][] = [
    ["lrange {n}small 0 -1", "xxx"],
    ["lrange {n}large 0 99", ESCALATED],
    ["lpos {n}large none", ESCALATED],
    [["eval_ro", "return redis.call('llen', KEYS[1])", "1", "{n}small"], "30"],
    [["evalsha_ro", "0".repeat(40), "0"], ESCALATED],
  ];
  for (const [job, reply] of reads) {
    const { spec, args, slot: at } = parsed(job);
    expect
      .soft(shown(recorder.operation(spec.opcode + LOGGED_READ_OPCODES_FROM, args, at)), spec.name)
      .toContain(reply);
  }
  const increment = parsed("incr n");
  const bounded: [Job | string, string][] = [
    ["lrange {n}small 0 -1", "xxx"],
    ["lrange {n}large 0 99", "ROUNDLIMIT"],
    ["lrem {n}large 0 none", "ROUNDLIMIT"],
    [["eval", "redis.call('publish', 'c', 'm')", "0"], "ROUNDLIMIT"],
  ];
  for (const [job, reply] of bounded) {
    const encoder = new TransactionEncoder();
    const { spec, args } = parsed(job);
    encoder.add(increment.spec.opcode, increment.args);
    encoder.add(spec.opcode, args, 0, true);
    expect
      .soft(shown(recorder.operation(transactions.grow.opcode, [encoder.finish([])], increment.slot)), spec.name)
      .toContain(reply);
  }
  recorder.expect("incr n", "2");
}
