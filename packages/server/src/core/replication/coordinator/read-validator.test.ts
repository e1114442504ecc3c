import { expect, test } from "vitest";
import { VALIDATE } from "../../execution/state-machine/index.ts";
import { TestCluster } from "./testing/cluster.ts";

const commitRecordsOf = (cluster: TestCluster, job: string | string[], reply: string): number => {
  const before = cluster.own.machine.applied.index;
  expect(cluster.run(job)).toBe(reply);
  return cluster.own.machine.applied.index - before;
};

test("a read takes no commit record", () => {
  const cluster = new TestCluster(3);
  cluster.direct("sadd a 1");
  expect(commitRecordsOf(cluster, "sunion a b", '["1"]')).toBe(0);
});

test("a read-only script is logged once, so that its shard stores it", () => {
  const cluster = new TestCluster(3);
  const job = ["eval_ro", "return 1", "2", "a", "b"];
  expect([commitRecordsOf(cluster, job, "1"), commitRecordsOf(cluster, job, "1")]).toEqual([1, 0]);
  expect(cluster.direct("evalsha_ro e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 a")).toBe("1");
});

test("a stale cached row costs a fetch, and no log entry", () => {
  const cluster = new TestCluster(3);
  cluster.run("mset a 1 b 1");
  cluster.direct("set a 2");
  expect(commitRecordsOf(cluster, "mget a b", '["2" "1"]')).toBe(0);
});

test("a read whose key changes before every validation locks it", () => {
  const cluster = new TestCluster(3);
  cluster.failures.set(cluster.shards[2]!.group, (spec) => void (spec === VALIDATE && cluster.direct("incr a")));
  expect(commitRecordsOf(cluster, "mget a b", '["1" (nil)]')).toBe(1);
});

test("reads alone find out that a shard is back", () => {
  const cluster = new TestCluster(3);
  cluster.failures.set(cluster.shards[2]!.group, () => "CLUSTERDOWN");
  expect(cluster.run("mget a b")).toContain("CLUSTERDOWN");
  cluster.failures.clear();
  cluster.run("mget b c");
  expect(cluster.run("mget a b")).toBe("[(nil) (nil)]");
});
