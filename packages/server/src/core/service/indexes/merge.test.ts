import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { bulkText } from "../../execution/commands/index.ts";
import { encodeShardResult, type ResultReader, readSearchReply } from "../../execution/state-machine/index.ts";
import { HitCursor, mergePage, type Page } from "./merge.ts";

/** Each document is named by its distance, and its value for SORTBY is the last digit of that. */
const SHARDS = [
  [13, 21, 57, 60],
  [19, 35, 42, 70],
];

function nearestFour(needsSorting: boolean, page: Page): string {
  const cursors = SHARDS.map((distances) => {
    const reply = encodeShardResult({
      slots: [],
      schemaChecksum: 0,
      prefixes: [],
      total: 4,
      nearestCount: 4,
      needsSorting,
      hits: distances.map((one) => ({ key: latin1Bytes(`${one}`), version: 1, sortValue: one, values: [one % 10] })),
      contents: distances.map((one) => bulkText(`${one}`)),
    });
    return new HitCursor(readSearchReply(reply) as ResultReader, needsSorting ? page.offset : 0);
  });
  const keys: string[] = [];
  const steps = mergePage(cursors, page, ({ key }, content) => {
    expect(content).toEqual(bulkText(latin1(key)));
    keys.push(latin1(key));
  });
  Array.from(steps);
  return keys.join(" ");
}

test.each([
  [false, 0, 10, false, "13 19 21 35"],
  [false, 3, 10, false, "35"],
  [false, 6, 10, false, ""],
  [true, 0, 10, false, "21 13 35 19"],
  [true, 1, 2, true, "35 13"],
])(
  "KNN keeps the nearest of all shards before SORTBY (%s) and LIMIT %i %i",
  (sorts, offset, count, isDescending, keys) => expect(nearestFour(sorts, { offset, count, isDescending })).toBe(keys),
);
