import { expect, test } from "vitest";
import { EventLog } from "../../core/service/event-log/index.ts";
import { recordStart, recordStop } from "./restarts.ts";

test("a start tells a crash from a shutdown, and a crash loop is one event", () => {
  const log = new EventLog({ log() {}, wallMs: () => 0, monotonicMs: () => 0 }, [], () => {});
  for (let boot = 1; boot <= 50; boot += 1) recordStart(log, "a", boot);
  recordStop(log, "a");
  recordStart(log, "a", 51);
  expect(log.latest(10).map(({ text, count }) => `${count} ${text.split(" (")[0]}`)).toEqual([
    "1 a has started",
    "1 a is shutting down",
    "49 a has restarted after a crash, a kill or a power loss",
    "1 a has started",
  ]);
});
