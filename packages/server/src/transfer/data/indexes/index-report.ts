import { describeBytes, sentence } from "../../../remote/types.ts";
import { formatNumber } from "../../../terminal/output.ts";
import type { UnreadIndexes } from "./read-indexes.ts";
import type { StoredIndexes } from "./write-indexes.ts";

export const countOfIndexes = (count: number): string => `${formatNumber(count)} ${count === 1 ? "index" : "indexes"}`;

export const namesOfIndexes = (names: readonly Uint8Array[]): string => names.map(describeBytes).join(", ");

/** A line for a target that has been given indexes. */
export const INDEXES_BUILDING =
  "The indexes may still be building. For sherd, `sherd wait --indexes` returns when they are ready.\n";

/** One warning for each index that the target will lack, with the reason. */
export function warningsOfIndexes({ refused }: StoredIndexes, unread: UnreadIndexes): string {
  const lines = [...unread.leftOut, ...refused].map(
    ({ name, reason }) => `the index ${describeBytes(name)} is left out: ${sentence(reason)}`,
  );
  if (unread.refusal !== undefined)
    lines.push(
      `if the source has indexes, they are left out, because FT._LIST has failed: ${sentence(unread.refusal)}`,
    );
  if (unread.mayHaveAliases === true)
    lines.push(
      "if the source's indexes have aliases or synonyms, those are left out, because it does not list them. Add aliases with FT.ALIASADD.",
    );
  return lines.map((line) => `warning: ${line}\n`).join("");
}

/** One line of a report for each outcome. */
export function describeIndexes({ names, differing, refused }: StoredIndexes, unread: UnreadIndexes): string {
  const lacking = [...unread.leftOut, ...refused].map(({ name }) => name);
  let text = names.length === 0 ? "" : `with ${countOfIndexes(names.length)}\n`;
  if (differing.length > 0)
    text += `not replaced: ${countOfIndexes(differing.length)} with another schema in the target: ${namesOfIndexes(differing)}\n`;
  if (lacking.length > 0) text += `left out: ${countOfIndexes(lacking.length)}: ${namesOfIndexes(lacking)}\n`;
  return unread.refusal === undefined ? text : `${text}left out: the indexes, if there are any\n`;
}
