import { afterEach, expect, test, vi } from "vitest";
import { latin1Bytes } from "../../../base/index.ts";
import { ABORTED, type CommandSpec, commandByName } from "../../commands/index.ts";
import { ShardPages } from "../pages/shard-pages.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

const MEMBERS = Array.from({ length: 1_000 }, (_, at) => `member${at}`);

afterEach(() => void vi.restoreAllMocks());

test.each([
  ["smismember", "sadd", MEMBERS],
  ["zmscore", "zadd", MEMBERS.flatMap((member) => ["1", member])],
  ["hmget", "hset", MEMBERS.flatMap((member) => [member, "1"])],
])("%s looks up no further members once it is preempted", (read, write, elements) => {
  const replica = new Replica(1 << 30);
  const entries = new Entries().raise();
  entries.addWords(write, "key", ...elements);
  replica.apply(entries);
  const page = vi.spyOn(ShardPages.prototype, "page");
  const { reads } = replica.machine;
  const spec = commandByName(latin1Bytes(read)) as CommandSpec;
  expect(reads.run(spec, SLOT, ["key", ...MEMBERS].map(latin1Bytes), 0, 65_536, 1)).toBe(ABORTED);
  expect(reads.wasPreempted).toBe(true);
  expect(page.mock.calls.length).toBeLessThan(100);
});
