import { expect, test } from "vitest";
import { MIB, memoryBudget } from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS } from "../../admission/index.ts";
import { REPLY_ROOM_LIMITS } from "../sessions/reply-room.ts";
import { Entries, Replica } from "../testing/replica.ts";
import { COMMAND_LIMITS } from "./command-limits.ts";
import { limitsWithShare, memoryShareOf, WHOLE_SHARE } from "./memory-share.ts";

test.each([
  [384, 64],
  [1_024, 192],
  [5_119, 1_008],
  [5_120, 1_024],
  [65_536, 1_024],
])("a budget of %i MiB allows a command %i MiB, with a share that fits into six bits", (budgetMib, commandMib) => {
  const share = memoryShareOf(memoryBudget(budgetMib * MIB));
  expect(share).toBeLessThan(2 ** 6);
  expect(limitsWithShare(COMMAND_LIMITS, share).valuesBytesMax).toBe(commandMib * MIB);
});

test("a write's memory share lowers the room for the large replies of nodes", () => {
  const job = "j".repeat(2_000);
  const replica = new Replica(1 << 30, {
    replyRoom: { ...REPLY_ROOM_LIMITS, nodeBytes: 64 * job.length },
    replies: { ...LARGE_REPLY_LIMITS, largeBytes: 1_500 },
  });
  const log = new Entries().raise();
  const replyTo = ({ index }: { index: number }): string | undefined => {
    replica.apply(log);
    return replica.replies.get(`${index} 0`);
  };
  const popWith = (share: number): string | undefined => {
    const session = Number(replyTo(log.add("open")));
    return replyTo(log.addNumbered({ session, sequence: 1, ackedBelow: 1 }, "lpop jobs", share));
  };
  log.add(`rpush jobs ${job} ${job} ${job}`);
  expect(popWith(1)).toContain(job);
  expect(popWith(1)).toMatch(/SESSIONFULL/);
  expect(popWith(2)).toContain(job);
  expect(popWith(WHOLE_SHARE)).toContain(job);
});
