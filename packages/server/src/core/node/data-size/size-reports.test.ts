import { expect, test } from "vitest";
import { groupId, latin1, utf8Bytes } from "../../base/index.ts";
import { decodeMessage, encodeDataSizes, type ShardSize } from "../../replication/messages/index.ts";
import { REPORT_AGE_MS_MAX, SizeReports } from "./size-reports.ts";

const report = (group: number, bytes: number, from: number, to: number, epoch = 1): ShardSize => ({
  group: groupId(group),
  term: 2,
  bytes,
  certainBytes: bytes,
  isCounted: true,
  slots: [{ from, to, epoch }],
});

function twoShards(): SizeReports {
  const reports = new SizeReports();
  reports.update([report(1, 900, 0, 99)], 0);
  expect(reports.isComplete).toBe(false);
  reports.update([report(2, 100, 100, 16_383)], 0);
  return reports;
}

test.each([0, 1])("moved slots count once, whichever shard reports first (%i)", (first) => {
  const reports = twoShards();
  const after = [report(1, 100, 0, 49), report(2, 900, 50, 16_383, 2)];
  reports.update([after[first]!], 10);
  expect(reports).toMatchObject({ bytes: 1_000, isComplete: true, certainBytes: [200, 900][first] });
  reports.update([after[1 - first]!], 20);
  expect(reports).toMatchObject({ bytes: 1_000, isComplete: true, certainBytes: 1_000 });
});

test("a silent shard keeps its size but causes no evictions, and a deposed leader is ignored", () => {
  const reports = twoShards();
  reports.update([{ ...report(1, 5_000, 0, 99), term: 1 }, report(2, 100, 100, 16_383)], REPORT_AGE_MS_MAX + 1);
  expect(reports).toMatchObject({ bytes: 1_000, certainBytes: 100 });
});

test("the message keeps its bytes, and a malformed one is rejected", () => {
  const text =
    'O[{"group":1,"term":2,"bytes":9,"certainBytes":9,"isCounted":true,"slots":[{"from":0,"to":5,"epoch":1}]}]';
  expect(latin1(encodeDataSizes([report(1, 9, 0, 5)]))).toBe(text);
  expect(decodeMessage(utf8Bytes(text))).toEqual({ tag: 79, sizes: [report(1, 9, 0, 5)] });
  expect(() => decodeMessage(utf8Bytes(text.replace("9", "-9")))).toThrow("invalid sizes");
});
