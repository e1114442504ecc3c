import { expect, onTestFinished, test, vi } from "vitest";
import { firstLevelOf, LEVEL_NEWEST, REPLY_BYTES_MAX } from "../../../../base/index.ts";
import { Entries, Replica } from "../../../state-machine/testing/replica.ts";
import { Rows } from "../../testing/rows.ts";
import { packer } from "./packer.ts";
import { ReplyItems } from "./reply-items.ts";

const EARLIER_LEVEL = firstLevelOf("refusesLargeRepliesEarly") - 1;

/** Returns a function that tells whether any item of a reply has been built since. */
function watchItems(): () => boolean {
  const { prototype } = ReplyItems;
  const spies = [vi.spyOn(prototype, "add"), vi.spyOn(prototype, "bulk"), vi.spyOn(packer, "bulkFromPage")];
  onTestFinished(() => void vi.restoreAllMocks());
  return () => spies.some(({ mock }) => mock.calls.length > 0);
}

function filled(replyBytesMax: number, members: readonly string[], level = LEVEL_NEWEST): Rows {
  const rows = Object.assign(new Rows(), { replyBytesMax, level });
  rows.run("sadd", "s", ...members);
  rows.run("rpush", "l", ...members);
  rows.run("zadd", "z", ...members.flatMap((member) => ["1", member]));
  rows.run("hset", "h", ...members.flatMap((member) => [member, member]));
  return rows;
}

function withoutDraws(rows: Rows): Rows {
  rows.pages.random = () => expect.unreachable("a member was drawn");
  return rows;
}

test.each([
  "srandmember s #",
  "hrandfield h #",
  "hrandfield h # withvalues",
  "zrandmember z #",
  "zrandmember z # withscores",
])("%s refuses a huge count without drawing a member", (line) => {
  const rows = withoutDraws(filled(REPLY_BYTES_MAX, ["x".repeat(1_000)]));
  expect(rows.ask(line.replace("#", "-9223372036854775808"))).toMatch(/value is out of range/);
  expect(rows.ask(line.replace("#", "-2500001"))).toMatch(/more than 2500000 elements/);
  expect(rows.ask(line.replace("#", "-1000000"))).toMatch(/the reply exceeds/);
  expect(new Rows().ask(line.replace("#", "-2500001"))).toBe("[]");
});

test("HRANDFIELD with a huge count draws nothing from a hash with expired fields", () => {
  const rows = withoutDraws(filled(REPLY_BYTES_MAX, ["a", "b"]));
  rows.ask("hpexpire h 1 fields 1 a");
  rows.ask("hpexpire h 2 fields 1 b");
  rows.nowMs = 1;
  expect(rows.ask("hrandfield h -1000000000")).toMatch(/more than 2500000 elements/);
  rows.nowMs = 2;
  expect(rows.ask("hrandfield h -1000000000")).toBe("[]");
});

test("a read outside the log is refused early before the upgrade is finished", () => {
  const log = new Entries().raise(EARLIER_LEVEL);
  log.add("sadd s x");
  const replica = new Replica(1 << 24);
  replica.apply(log);
  const hasBuiltItems = watchItems();
  expect(replica.read("srandmember s -1000000000")).toMatch(/more than 2500000 elements/);
  expect(hasBuiltItems()).toBe(false);
});

test("a sample that just fits is returned", () => {
  const rows = filled(100 * 35, ["abc"]);
  for (const line of ["srandmember s -100", "hrandfield h -50 withvalues", "zrandmember z -100"])
    expect(rows.ask(line).split(" ")).toHaveLength(100);
  expect(withoutDraws(rows).ask("srandmember s -101")).toMatch(/the reply exceeds/);
});

test.each([
  "smembers s",
  "spop s 99",
  "srandmember s 99",
  "sunion s none",
  "sinter s s",
  "hgetall h",
  "hrandfield h 99",
  "lrange l 0 -1",
  "lpop l 99",
  "sort l alpha limit 0 9 get # get # get #",
  "zrange z 0 -1",
  "zpopmin z 99",
  "zunion 1 z",
])("%s gives the error of earlier levels, but builds no item first", (line) => {
  const members = Array.from({ length: 21 }, (_, at) => `m${at}`);
  const hasBuiltItems = watchItems();
  for (const level of [LEVEL_NEWEST, EARLIER_LEVEL]) {
    expect(filled(20 * 32, members, level).ask(line)).toMatch(/the reply exceeds 640 bytes/);
    expect(hasBuiltItems()).toBe(level === EARLIER_LEVEL);
  }
});
