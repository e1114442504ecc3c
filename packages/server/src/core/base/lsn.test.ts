import { expect, test } from "vitest";
import { compareLsns, entryIndexOf, isLsn, LSN_END, lsnAt, parseLsn, positionInEntry } from "./lsn.ts";

const PLACES = [1, 2 ** 40 - 1, 2 ** 40, 2 ** 41, 2 ** 46].flatMap((index) =>
  [0, 1, 8191].map((at) => [index, at] as const),
);

test("LSNs keep their value and their order beyond 2^53, also in JSON", () => {
  for (const [rank, [index, position]] of PLACES.entries()) {
    const lsn = lsnAt(index, position);
    expect([entryIndexOf(lsn), positionInEntry(lsn)]).toEqual([index, position]);
    expect(parseLsn(String(BigInt(index) * 8192n + BigInt(position)))).toBe(lsn);
    expect(isLsn(JSON.parse(JSON.stringify(lsn))) && lsn < LSN_END).toBe(true);
    expect(PLACES.map((other) => compareLsns(lsn, lsnAt(...other)))).toEqual(
      PLACES.map((_, at) => Math.sign(rank - at)),
    );
  }
});

test.each([-1, 0.5, 2 ** 53, "1", "9007199254740992", "1".repeat(20), "", null])("%j is not an LSN", (value) => {
  expect(isLsn(value)).toBe(false);
});
