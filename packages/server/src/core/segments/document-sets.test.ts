import { expect, test } from "vitest";
import { SeededRandom } from "../base/index.ts";
import { DocumentSet } from "./document-sets.ts";

test.each([2_000, 200_000])("a large set among %i documents returns those of any range", (width) => {
  const random = new SeededRandom(width);
  const set = new DocumentSet(7, 7 + width);
  const added = Array.from({ length: 3_000 }, () => 7 + random.below(width));
  for (const document of added) set.add(document);
  const sorted = [...new Set(added)].sort((one, other) => one - other);
  for (let round = 0; round < 20; round += 1) {
    const from = 7 + (round === 0 ? 0 : random.below(width / 2));
    const to = 7 + width - (round === 0 ? 0 : random.below(width / 2));
    expect([...set.among({ from, to })]).toEqual(sorted.filter((document) => document >= from && document < to));
  }
});
