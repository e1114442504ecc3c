import fc from "fast-check";
import { expect, test } from "vitest";
import { ABORTED } from "../../index.ts";
import { Rows } from "../../testing/rows.ts";
import { CommonSubsequence, type Match } from "./common-subsequence.ts";

function rowsOf(left: string, right: string): Rows {
  const rows = new Rows();
  rows.run("mset", "a", left, "b", right);
  return rows;
}

test("LCS returns the subsequence, its length, or its positions", () => {
  const rows = rowsOf("ohmytext", "mynewtext");
  expect(rows.ask("lcs a b")).toBe('"mytext"');
  expect(rows.ask("lcs a b len")).toBe("6");
  expect(rows.ask("lcs a b idx")).toBe('["matches" [[[4 7] [5 8]] [[2 3] [0 1]]] "len" 6]');
  expect(rows.ask("lcs a b idx minmatchlen 4 withmatchlen")).toBe('["matches" [[[4 7] [5 8] 4]] "len" 6]');
  expect(rows.ask("lcs a none")).toBe('""');
  expect(rows.ask("lcs a b len idx")).toMatch(/^\(error\) ERR If you want both/);
  expect(rows.ask("lcs a b minmatchlen")).toBe("(error) ERR syntax error");
});

test("two values whose table would be too large are refused", () => {
  const rows = rowsOf("a".repeat(1023), "a".repeat(2047));
  expect(rows.ask("lcs a b len")).toBe("1023");
  rows.ask("append b a");
  expect(rows.ask("lcs a b len")).toMatch(/^\(error\) ERR Insufficient memory, transient memory for LCS exceeds/);
});

test("LCS waits for both rows", () => {
  for (const gone of ["a", "b"]) {
    const rows = rowsOf("x", "x");
    rows.absent.add(gone);
    expect(rows.run("lcs", "a", "b")).toBe(ABORTED);
  }
});

/** Computes the runs with the plain dynamic programming table, as Redis does. */
function runsByTable(left: Uint8Array, right: Uint8Array): Match[] {
  const table = Array.from({ length: left.length + 1 }, () => new Array<number>(right.length + 1).fill(0));
  const at = (i: number, j: number): number => table[i]?.[j] as number;
  for (let i = 1; i <= left.length; i += 1) {
    for (let j = 1; j <= right.length; j += 1) {
      const longest = left[i - 1] === right[j - 1] ? at(i - 1, j - 1) + 1 : Math.max(at(i - 1, j), at(i, j - 1));
      (table[i] as number[])[j] = longest;
    }
  }
  const runs: Match[] = [];
  let isOpen = false;
  for (let i = left.length, j = right.length; i > 0 && j > 0; ) {
    if (left[i - 1] === right[j - 1]) {
      i -= 1;
      j -= 1;
      const length = isOpen ? (runs.pop() as Match).length : 0;
      runs.push({ left: i, right: j, length: length + 1 });
      isOpen = true;
    } else {
      isOpen = false;
      if (at(i - 1, j) > at(i, j - 1)) i -= 1;
      else j -= 1;
    }
  }
  return runs;
}

test("property: the bit-parallel algorithm agrees with the plain table", () => {
  const text = fc.uint8Array({ min: 0, max: 3, maxLength: 150, size: "max" });
  fc.assert(
    fc.property(text, text, (left, right) => {
      const runs = runsByTable(left, right);
      const common = new CommonSubsequence(left, right, true);
      expect(common.matches()).toEqual(runs);
      expect(common.length).toBe(runs.reduce((sum, { length }) => sum + length, 0));
      expect(new CommonSubsequence(left, right, false).length).toBe(common.length);
    }),
    { numRuns: 300 },
  );
});
