/** Reads the values by which documents are sorted from their columns. */

import { smallCopy } from "../base/index.ts";
import type { Measure, SortValue } from "../search/index.ts";
import { Column, EVERY_BLOCK } from "./column.ts";
import { recordStart } from "./lists.ts";
import type { SearchMemory } from "./matching/matcher.ts";
import { doublesIn, FieldPart, type Segment, sectionOf } from "./segment.ts";
import type { Work } from "./work.ts";

export type ColumnMeasure = Extract<Measure, { kind: "column" }>;

/** The memory of a text besides its bytes. */
const TEXT_BYTES = 96;

export const columnOf = (segment: Segment, { field, isNumeric }: ColumnMeasure): Work<Column | undefined> =>
  Column.open(segment, sectionOf(field, isNumeric ? FieldPart.numbers : FieldPart.texts));

/** A text is a view of the block. */
export function valueIn(block: Float64Array | Uint8Array, offset: number): SortValue {
  if (block instanceof Float64Array) return Number.isNaN(block[offset]) ? undefined : block[offset];
  const [start, end] = [recordStart(block, offset), recordStart(block, offset + 1)];
  return end > start ? block.subarray(start + 1, end) : undefined;
}

/** Returns the values of ascending documents. The texts are copies. */
export function* columnValuesOf(
  segment: Segment,
  documents: Uint32Array,
  measure: ColumnMeasure,
  memory: SearchMemory,
): Work<SortValue[]> {
  const values: SortValue[] = [];
  const column = yield* columnOf(segment, measure);
  if (column === undefined) return values;
  yield* column.visit(documents, EVERY_BLOCK, (block, { firstDocument, from, to }) => {
    const items = measure.isNumeric ? doublesIn(block) : block;
    for (let at = from; at < to; at += 1) {
      const value = valueIn(items, (documents[at] as number) - firstDocument);
      if (typeof value === "object") memory.reserve(TEXT_BYTES + value.length);
      values[at] = typeof value === "object" ? smallCopy(value) : value;
    }
  });
  return values;
}
