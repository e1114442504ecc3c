import { expect, test } from "vitest";
import { Entries, Replica } from "../testing/replica.ts";

const ELEMENT = "x".repeat(1_000);
const push = (key: string, count: number): string => `rpush ${key} ${Array(count).fill(ELEMENT).join(" ")}`;

test.each([
  ["a small reply", "bounded lrange small 0 -1", true],
  ["a large reply", "bounded lrange large 0 99", false],
  ["replies that are large together", Array(9).fill("bounded lrange small 0 -1").join(" ; "), false],
  ["much work", "bounded lpos large none", false],
  ["much work in a write", "bounded lrem large 0 none", false],
  ["large values", "bounded sintercard 2 a b", false],
  ["much work together", Array(60).fill("bounded lpos small none").join(" ; "), true],
  ["much work after a bounded command", "bounded lpos small none ; lpos large none", true],
])("replicas with and without cached rows agree on a transaction with %s", (_name, line, commits) => {
  const [warm, cold] = [1 << 30, 0].map((cacheBytes) => {
    const log = new Entries().raise();
    log.add(push("small", 30), push("large", 1_200));
    for (const key of ["a", "b"]) log.add(`sadd ${key} ${"x".repeat(700_000)}`);
    const replica = new Replica(cacheBytes);
    replica.apply(log);
    replica.flush();
    if (cacheBytes === 0) replica.crash();
    log.add(`exec incr n ; ${line} ; incr n`, "incr n");
    replica.apply(log);
    return { replies: [...replica.replies.values()].slice(-2), waits: replica.waits };
  });
  expect(cold!.waits).toBeGreaterThan(warm!.waits);
  expect(cold!.replies).toEqual(warm!.replies);
  expect(warm!.replies).toEqual([
    expect.stringMatching(commits ? /^\[/ : /^\(error\) ROUNDLIMIT \d+ /),
    expect.stringMatching(commits ? /3$/ : /1$/),
  ]);
});
