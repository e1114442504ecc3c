import { expect, test } from "vitest";
import { EVENTS_PER_LIST_MAX, EventLog, LINES_PER_PERIOD_MAX, PERIOD_MS } from "./event-log.ts";

function open() {
  const clock = { ms: 0 };
  const lines: unknown[] = [];
  const now = (): number => clock.ms;
  const log = new EventLog(
    { wallMs: now, monotonicMs: now, log: (_, text, fields) => void lines.push({ text, ...fields }) },
    [],
    () => undefined,
  );
  return { log, clock, lines };
}

test("a flood pushes out neither other kinds nor, if it is refused, what was done", () => {
  const { log, clock, lines } = open();
  log.record({ kind: "flushall", text: "rare", outcome: "done" });
  for (clock.ms = 1; clock.ms <= 1_000; clock.ms += 1) {
    log.record({ kind: "flushdb", text: `${clock.ms}`, outcome: "done" });
    log.record({ kind: "flushall", text: `${clock.ms}`, outcome: "refused" });
  }
  expect(log.latest(9_999)).toHaveLength(2 * EVENTS_PER_LIST_MAX + 1);
  expect(log.latest(9_999).at(-1)?.text).toBe("rare");
  expect(log.latest(2, "flushdb").map(({ text }) => text)).toEqual(["1000", "999"]);
  expect(lines).toHaveLength(2 * LINES_PER_PERIOD_MAX + 1);
  clock.ms += PERIOD_MS;
  log.record({ kind: "flushdb", text: "later" });
  expect(lines.at(-1)).toEqual({ event: "flushdb", text: "later", omitted: 1_000 - LINES_PER_PERIOD_MAX });
});

test("equal events of one client are merged for a limited time", () => {
  const { log, clock } = open();
  for (clock.ms of [0, 5, PERIOD_MS]) log.record({ kind: "flushdb", text: "FLUSHDB", user: "a" });
  log.record({ kind: "flushdb", text: "FLUSHDB", user: "b" });
  expect(log.latest(9)).toMatchObject([
    { user: "b", count: 1 },
    { user: "a", count: 1 },
    { count: 2, firstAtMs: 0, atMs: 5 },
  ]);
});

test("texts are bounded and have no control characters", () => {
  const { log } = open();
  log.record({ kind: "users", text: "é\x1b[2J\n", user: "a\u200d\u202eمی\u200cخ👩\u200d💻", error: "x".repeat(9_999) });
  expect(log.latest(1)).toMatchObject([
    { text: "é\\u{1b}[2J\\u{a}", user: "a\\u{200d}\\u{202e}می\u200cخ👩\u200d💻", error: `${"x".repeat(256)}…` },
  ]);
});

test("events of one millisecond keep their order, also after a restart", () => {
  const { log } = open();
  for (const kind of ["flushdb", "swapdb"] as const) log.record({ kind, text: "before" });
  const restarted = new EventLog(
    { wallMs: () => 0, monotonicMs: () => 0, log: () => undefined },
    log.latest(9),
    () => undefined,
  );
  restarted.record({ kind: "flushdb", text: "after" });
  expect(restarted.latest(9).map(({ kind, text }) => `${kind} ${text}`)).toEqual([
    "flushdb after",
    "swapdb before",
    "flushdb before",
  ]);
});
