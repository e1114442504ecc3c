import { expect, test } from "vitest";
import type { GroupId } from "../core/base/index.ts";
import { timeText } from "../terminal/output.ts";
import { choose, type Restorable } from "../transfer/restore/choice.ts";
import { parseTime } from "./backup/restore-time.ts";

test.for([
  ["2027-01-12T09:41:07Z", "2027-01-12T09:41:07.000Z"],
  ["2027-01-12 09:41+01", "2027-01-12T08:41:00.000Z"],
  ["2027-01-12T09:41:07,312999-0530", "2027-01-12T15:11:07.312Z"],
  ["10 minutes ago", "2027-01-01T23:50:00.000Z"],
  ["10 min ago", "2027-01-01T23:50:00.000Z"],
  ["2h ago", "2027-01-01T22:00:00.000Z"],
  ["2026-12-29 01:15:00 UTC", "2026-12-29T01:15:00.000Z"],
  ["1798506900", "2026-12-29T01:15:00.000Z"],
  ["@1798506900.25", "2026-12-29T01:15:00.250Z"],
  ["1798506900123", "2026-12-29T01:15:00.123Z"],
  ["1 day ago", "2027-01-01T00:00:00.000Z"],
] as const)("%s is %s", ([text, time]) => {
  expect(timeText(parseTime(text, Date.UTC(2027, 0, 2)))).toBe(time);
});

test.for([
  ["2027-01-12T09:41:07", "time zone"],
  ["2027-02-30T09:41:07Z", "does not exist"],
  ["2027-01-12T25:00Z", "does not exist"],
  ["2027-01-12", "Expected"],
  ["10 ms ago", "Expected"],
  ["10m ago", "minutes or months"],
  ["2026-12-29 01:15:00 CST", "ambiguous"],
  ["2026-12-29 01:15:00 UTC+1", "ambiguous"],
  ["2026-12-29 01:15:00 +25:00", "does not exist"],
  ["20261229", "10 digits"],
  ["2026122901", "in the future"],
  ["2 months ago", "Expected"],
] as const)("%s is refused", ([text, message]) => {
  expect(() => parseTime(text, Date.UTC(2027, 0, 2))).toThrow(message);
});

const marker = { id: "x", command: "FLUSHALL", databases: [], timeMs: 150, group: 1 as GroupId, lsn: 7 } as const;
const found: Restorable = {
  location: "there",
  spans: [
    { timeline: "a", fromMs: 100, toMs: 200, markers: [marker] },
    { timeline: "b", fromMs: 300, toMs: 400, markers: [] },
    { timeline: "c", fromMs: 350, toMs: 500, markers: [] },
  ],
  backups: [50, 220].map((timeMs) => ({ path: `${timeMs}`, timeMs })),
};

test("the default is the newest state of the archive and the dated backups", () => {
  expect(choose(found, {})).toMatchObject({ point: { atMs: 500 } });
  expect(choose(found, { timeline: "a" })).toMatchObject({ point: { atMs: 200 } });
  expect(choose({ ...found, spans: found.spans.slice(0, 1) }, {})).toMatchObject({ path: "220" });
});

test("the default is the last timeline, even if a clock was set back before it", () => {
  const spans = [...found.spans, { timeline: "d", fromMs: 410, toMs: 420, markers: [] }];
  expect(choose({ ...found, spans }, {})).toMatchObject({ span: { timeline: "d" }, point: { atMs: 420 } });
});

test("a time in a gap or in two timelines is refused", () => {
  expect(() => choose(found, { at: 250 })).toThrow(/earlier time is \S+220Z.*later time is \S+300Z/);
  expect(choose(found, { at: 220 })).toMatchObject({ path: "220" });
  expect(() => choose(found, { at: 360 })).toThrow("timelines b and c");
  expect(choose(found, { at: 360, timeline: "b" })).toMatchObject({ span: { timeline: "b" }, point: { atMs: 360 } });
});

test("an id selects its command", () => {
  expect(choose(found, { before: "x" })).toMatchObject({ point: { before: marker } });
  expect(() => choose(found, { before: "y" })).toThrow("no command with the id y");
});

test("without an archive, a time selects the latest backup up to it", () => {
  expect(choose({ ...found, spans: [] }, { at: 219 })).toMatchObject({ path: "50" });
  expect(() => choose({ ...found, spans: [] }, { at: 49 })).toThrow("or earlier");
});

test.for([{}, { at: 150 }, { before: "x" }])("a doubtful time is restored only on request: %o", (options) => {
  const doubts = [{ fromMs: 140, toMs: 200, reason: "a replica has differed" }];
  const doubtful = {
    ...found,
    backups: [],
    spans: [{ timeline: "a", fromMs: 100, toMs: 200, markers: [marker], doubts }],
  };
  expect(() => choose(doubtful, options)).toThrow(/because a replica has differed.*--allow-doubtful/);
  expect(choose(doubtful, { ...options, allowDoubtful: true })).toMatchObject({ span: { timeline: "a" } });
  expect(choose(doubtful, { at: 139 })).toMatchObject({ point: { atMs: 139 } });
});
