import fc from "fast-check";
import { expect, test } from "vitest";
import { crc32, index, term, utf8Bytes } from "../../base/index.ts";
import { HISTORY_TERMS_MAX } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { LogHistory } from "./log-history.ts";

const entriesOf = (terms: readonly number[], leader = "a"): Entry[] =>
  terms.map((one, at) => ({ index: index(at + 2), term: term(one), kind: EntryKind.normal, data: utf8Bytes(leader) }));

function historyOf(entries: readonly Entry[], checksum = crc32): LogHistory {
  const history = new LogHistory({ checksum });
  history.load({ system: () => undefined }, { index: index(1), term: term(1) });
  for (const entry of entries) history.append(entry);
  history.committed = entries.at(-1)?.index ?? index(1);
  return history;
}

function rowOf(history: LogHistory): Uint8Array | undefined {
  let row: Uint8Array | undefined;
  history.save({ putSystem: (_, bytes) => void (row = bytes) });
  return row;
}

test("lag, overwritten entries and restarts never look like a split", () => {
  const terms = fc.array(fc.constantFrom(2, 4, 6, 8), { minLength: 1, maxLength: 60, size: "max" });
  fc.assert(
    fc.property(terms, fc.nat(), fc.nat(9), fc.boolean(), (drawn, cut, extra, hasRow) => {
      const log = entriesOf(drawn.toSorted((one, other) => one - other));
      const shared = log.slice(0, 1 + (cut % log.length));
      const last = shared.at(-1) as Entry;
      const uncommitted = Array.from({ length: extra }, (_, at) => ({
        ...last,
        index: index(last.index + 1 + at),
        term: term(last.term + (at >> 2 === 0 ? 0 : 1)),
      }));
      const [whole, deposed, restarted] = [historyOf(log), historyOf([...shared, ...uncommitted]), historyOf([])];
      deposed.committed = last.index;
      restarted.load({ system: () => (hasRow ? rowOf(deposed) : undefined) }, last);
      for (const one of [deposed, restarted]) {
        expect([one.contradicts(whole), whole.contradicts(one)]).toEqual([false, false]);
        for (const entry of log.slice(shared.length - (one === deposed ? 1 : 0))) one.append(entry);
        expect(one.contradicts(whole)).toBe(false);
      }
      for (const one of hasRow ? [deposed, restarted] : [deposed]) expect(one.terms).toEqual(whole.terms);
    }),
  );
});

test.each([
  ["a committed index has two terms", entriesOf([2, 2, 3, 3, 4])],
  ["a term begins at two indexes", entriesOf([1, 2, 2, 2, 4])],
  ["a term has other data", entriesOf([2, 2, 2, 2, 4], "b")],
])("logs have split if %s", (_, entries) => {
  const [one, other] = [historyOf(entriesOf([2, 2, 2])), historyOf(entries)];
  expect([one.contradicts(other), other.contradicts(one)]).toEqual([true, true]);
  const whole = historyOf(entriesOf([2, 2, 2, 2, 4]));
  expect(other.checksumBetween(term(1), index(6))).not.toBe(whole.checksumBetween(term(1), index(6)));
});

test("a span has a checksum only if the history has all its terms, and later entries do not change it", () => {
  const log = entriesOf([2, 2, 3, 3, 3, 3, 4]);
  const [whole, restarted] = [historyOf(log), historyOf([])];
  restarted.load({ system: () => undefined }, log[1] as Entry);
  for (const entry of log.slice(2, 4)) restarted.append(entry);
  expect(restarted.checksumBetween(term(1), index(5))).toBeUndefined();
  expect(restarted.checksumBetween(term(2), index(5))).toBe(whole.checksumBetween(term(2), index(5)));
  expect(whole.checksumBetween(term(1), index(5))).toBeTypeOf("number");
});

test("a history is complete although the rows of a group's first entry have none", () => {
  const log = entriesOf([2, 2, 2]);
  const restarted = historyOf([]);
  restarted.load({ system: () => undefined }, log[0] as Entry);
  for (const entry of log.slice(1)) restarted.append(entry);
  expect(restarted.terms).toEqual(historyOf(log).terms);
});

test("a long term takes few checksums, and old terms are forgotten", () => {
  let checksums = 0;
  historyOf(entriesOf(new Array<number>(100_000).fill(2)), () => (checksums += 1));
  expect(checksums).toBe(17);
  const history = historyOf(entriesOf(Array.from({ length: 2 * HISTORY_TERMS_MAX }, (_, at) => at + 2)));
  expect(history.terms).toHaveLength(HISTORY_TERMS_MAX);
  expect(history.contradicts(historyOf(entriesOf([2, 3])))).toBe(false);
  expect(history.checksumBetween(term(1), history.committed)).toBeUndefined();
});

test("the row has its documented format, and is written only when it has changed", () => {
  const history = historyOf(entriesOf([2, 2]));
  const u64 = (value: number): number[] => [value, 0, 0, 0, 0, 0, 0, 0];
  expect([...(rowOf(history) ?? [])]).toEqual(
    [[2, 0], u64(1), u64(1), [1, 0], u64(2), u64(2), [0, 1], [0x43, 0xbe, 0xb7, 0xe8]].flat(),
  );
  expect(rowOf(history)).toBeUndefined();
});
