import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { scaled } from "../../../../base/testing/scale.ts";
import { Rows } from "../../testing/rows.ts";

/** All entries are pending in all groups. */
function streamOf(length: number, groups: readonly string[]): Rows {
  const rows = new Rows();
  for (let id = 1; id <= length; id += 1) rows.ask(`xadd s ${id} f v`);
  for (const group of groups) {
    rows.ask(`xgroup create s ${group} 0`);
    rows.ask(`xreadgroup group ${group} c streams s >`);
  }
  return rows;
}

test("ACKED skips a run of pending entries with few lookups", () => {
  const rows = streamOf(1_000, ["g"]);
  rows.ask("xack s g 777 1000");
  const charge = vi.spyOn(rows, "charge");
  expect(rows.ask("xtrim s maxlen 10 acked")).toBe("2");
  expect(charge.mock.calls.length).toBeLessThan(200);
  expect(rows.ask("xrange s 777 777")).toBe("[]");
});

test("ACKED deletes exactly the acknowledged entries, also between deleted entries that are still pending", () => {
  const ids = Array.from({ length: 40 }, (_, at) => at + 1);
  const some = fc.uniqueArray(fc.constantFrom(...ids), { maxLength: 6 });
  const range = fc.tuple(fc.nat(40), fc.nat(40));
  const property = fc.property(some, some, range, fc.nat(40), (acked, deleted, [from, to], lengthMax) => {
    const rows = streamOf(ids.length, ["g", "h"]);
    for (const id of acked) for (const group of ["g", "h"]) rows.ask(`xack s ${group} ${id}`);
    for (const id of ids.slice(from, to)) rows.ask(`xack s g ${id}`);
    for (const id of deleted) rows.ask(`xdel s ${id}`);
    const left = ids.filter((id) => !deleted.includes(id));
    const trimmed = left.filter((id) => acked.includes(id)).slice(0, Math.max(0, left.length - lengthMax));
    expect(rows.ask(`xtrim s maxlen ${lengthMax} acked`)).toBe(`${trimmed.length}`);
    expect(
      rows
        .ask("xrange s - +")
        .match(/\d+(?=-0)/g)
        ?.map(Number),
    ).toEqual(left.filter((id) => !trimmed.includes(id)));
  });
  fc.assert(property, { numRuns: scaled(40) });
});
