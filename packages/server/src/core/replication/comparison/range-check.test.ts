import { expect, test } from "vitest";
import { integer, OK } from "../../execution/commands/index.ts";
import { type ChangeComparison, comparisonOf } from "../cluster/index.ts";
import type { ComparisonAnswer, ComparisonMessage, RangeDigest } from "../messages/index.ts";
import { COMPARISON_LIMITS } from "./limits.ts";
import { RangeCheck } from "./range-check.ts";
import { END_POSITION, FIRST_POSITION } from "./row-hash.ts";

/** Replica 3 answers with `digests` in turn. Replica `lost` loses its pinned rows before it has saved them. */
function compare(digests: Partial<RangeDigest>[], lost?: number): { outcomes: string[]; discarded: number[] } {
  let record = comparisonOf({});
  const discarded: number[] = [];
  const answer = ({ replica, body }: ComparisonMessage): ComparisonAnswer => {
    if (body.kind === "hash")
      return {
        kind: "hashed",
        hash: 1,
        rows: 1,
        end: END_POSITION,
        historyChecksum: 1,
        ...(replica === 3 && digests.shift()),
      };
    if (body.kind === "discard") discarded.push(replica);
    return body.kind === "save" && replica !== lost ? { kind: "saved", rows: [] } : { kind: "lost" };
  };
  const changeComparison = (change: ChangeComparison, complete: (reply: unknown) => void): void => {
    record = change(record, 1);
    complete(OK);
  };
  const services = {
    env: { log: () => {}, random32: () => 1, monotonicMs: () => 0 },
    clock: { timeMs: () => 1 },
    limits: COMPARISON_LIMITS,
    counts: { differences: 0 },
    map: {
      current: {
        nodes: new Map(),
        shards: [{ group: 1, replicas: [1, 2, 3].map((node) => ({ node, replica: node })) }],
      },
    },
    hints: { isUp: () => true, isVoteOnly: () => false },
    mapChanges: { changeComparison },
    wake: () => {},
    send: (_: unknown, message: ComparisonMessage): void => check.onAnswer({ ...message, body: answer(message) }),
  };
  const leader = { group: 1, stateMachine: { applied: { confState: { voters: [1, 2, 3] } } } };
  const check = new RangeCheck(services as never, leader as never);
  check.propose = function* () {
    yield;
    return integer(1);
  };
  Array.from(check.run(FIRST_POSITION, true));
  return { outcomes: record.mismatches.map(({ outcome }) => outcome), discarded };
}

test.each([
  ["all have saved their rows", undefined, { outcomes: ["rebuilt"], discarded: [3] }],
  ["a replica of the majority has lost its rows", 2, { outcomes: ["undecided"], discarded: [] }],
  ["the minority could not save its rows", 3, { outcomes: ["undecided"], discarded: [] }],
])("the outcome of a confirmed difference if %s", (_, lost, expected) => {
  expect(compare([{ hash: 2 }, { hash: 2 }], lost)).toEqual(expected);
});

test.each([
  ["does not reach back far enough, or is not reported", undefined],
  ["is that of another log", 2],
])("a minority is kept if its history %s", (_, historyChecksum) => {
  const digest = { hash: 2, historyChecksum };
  expect(compare([digest, digest])).toEqual({ outcomes: ["undecided"], discarded: [] });
});

test("rows that fail their checksums are rebuilt whatever the history", () => {
  const digest = { corruption: "checksum", historyChecksum: undefined } as const;
  expect(compare([digest, digest])).toEqual({ outcomes: ["rebuilt"], discarded: [3] });
});

test("a wrong checksum that is gone at the recheck is listed", () => {
  expect(compare([{ corruption: "checksum" }])).toEqual({ outcomes: ["transient"], discarded: [] });
  expect(compare([{ corruption: "unreadable" }]).outcomes).toEqual([]);
});

test("a difference whose recheck is cut short is listed", () => {
  expect(compare([{ hash: 2 }, { end: `${FIRST_POSITION}a` }])).toEqual({ outcomes: ["undecided"], discarded: [] });
});
