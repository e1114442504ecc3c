import { describe, expect, test } from "vitest";
import { type CauseKind, KINDS } from "./kinds.ts";
import { FaultRecord } from "./record.ts";

const ALL = Object.keys(KINDS) as CauseKind[];
const SYMPTOMS = ALL.flatMap((kind) => {
  const row = KINDS[kind];
  return row.origin === "symptom" ? { kind, ...row } : [];
});
const BEGIN_MS = 100_000;
const EVER = Number.POSITIVE_INFINITY;

describe.each(SYMPTOMS)("$kind", ({ kind, causes, at, onsetMs, lastsMs }) => {
  /** Returns the periods for which the symptom counts. It begins on host a, and never ends. */
  function countedAfter(cause: CauseKind, fromMs: number, untilMs: number, host = "a"): number[][] {
    const record = new FaultRecord();
    record.add(kind, { host: "a" }, BEGIN_MS);
    record.add(cause, { host }, fromMs, untilMs);
    return record
      .during({ fromMs: 0, untilMs: EVER })
      .flatMap((found) => (found.kind === kind ? [[found.fromMs, found.untilMs]] : []));
  }

  test("counts only with one of its own causes", () => {
    expect(ALL.filter((cause) => countedAfter(cause, 0, EVER).length > 0).sort()).toEqual([...causes].sort());
    expect(countedAfter(causes[0], 0, EVER, "b")).toHaveLength(at === "any host" ? 1 : 0);
  });

  test("counts for a limited time", () => {
    expect(lastsMs).toBeLessThanOrEqual(30_000);
    const [endMs, laterMs] = [BEGIN_MS - onsetMs, 2 * BEGIN_MS];
    for (const cause of causes) {
      if (KINDS[cause].origin === "setting") {
        expect(countedAfter(cause, 0, EVER)).toEqual([[BEGIN_MS, BEGIN_MS + lastsMs]]);
        continue;
      }
      expect(countedAfter(cause, 0, endMs)).toEqual([[BEGIN_MS, endMs + lastsMs]]);
      expect(countedAfter(cause, 0, endMs - 1)).toEqual([]);
      expect(countedAfter(cause, laterMs, laterMs + 1)).toEqual([[laterMs, laterMs + 1 + lastsMs]]);
    }
  });
});
