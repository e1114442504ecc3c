import { QueueReadAhead, ShardStateMachine } from "sherd/core/execution/state-machine";
import { expect, onTestFinished, test } from "vitest";
import { patched } from "./bugs/cross-shard-bugs.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";

const JOBS = 240;
const IDS = Array.from({ length: JOBS }, (_, id) => `${id}`);
const TAKE = `local id = redis.call('RPOPLPUSH', 'wait', 'done')
redis.call('HINCRBY', 'job:' .. id, 'runs', 1)
return #redis.call('HGET', 'job:' .. id, 'data')`;
const COUNT_RUNS = `local runs = 0
for _, id in ipairs(redis.call('LRANGE', 'done', 0, -1)) do
  if redis.call('HGET', 'job:' .. id, 'runs') == '1' then runs = runs + 1 end
end
return runs`;

/** Drains a cold backlog while its leaders lose their power. Returns the virtual time that the jobs have taken. */
function drain(): number {
  const run = new Scenario(1n, { engineMs: [4, 4] });
  const { cluster, world } = run;
  ask(run, 0, ...IDS.map((id) => ["hset", `job:${id}`, "data", id.padEnd(700, "x")]), ["lpush", "wait", ...IDS]);
  let tookMs = 0;
  for (let round = 0; round < 3; round += 1) {
    // A restart empties a node's cache. After the first round, the replicas differ in what they have in memory.
    for (const host of round === 0 ? cluster.hosts : [run.leader()]) {
      if (round === 0) host.process?.run(() => host.store?.flush(() => {}));
      run.runFor(round === 0 ? 300 : 1);
      host.process?.crash("power");
      host.start();
      run.runFor(3_000);
    }
    const [leader, sinceMs] = [cluster.hosts.indexOf(run.leader()), world.nowMs];
    for (let left = JOBS / 3; left > 0; left -= 1) expect(ask(run, leader, ["eval", TAKE, "0"])).toBe("700");
    tookMs += world.nowMs - sinceMs;
  }
  expect(ask(run, 0, ["eval", COUNT_RUNS, "0"])).toBe(`${JOBS}`);
  run.checkReplicas();
  return tookMs;
}

test("a cold backlog runs each job once through power losses, and is faster for being read ahead", () => {
  // Blocking reads take no virtual time.
  const withoutBlockingReads = patched(ShardStateMachine, ({ apply }) => ({
    apply(entry, replies, shouldYield, gate) {
      return apply.call(this, entry, replies, shouldYield, gate, false);
    },
  }));
  onTestFinished(withoutBlockingReads.patch!());
  const withReadAheadMs = drain();
  onTestFinished(patched(QueueReadAhead, () => ({ run() {} })).patch!());
  expect(withReadAheadMs).toBeLessThan(0.8 * drain());
});
