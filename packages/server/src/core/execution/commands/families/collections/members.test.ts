import { expect, test } from "vitest";
import { LEVEL_2, LEVEL_3, PAGING } from "../../../../base/index.ts";
import type { Tree } from "../../../../storage/btree/index.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Collection } from "./collection.ts";
import { eachRandom } from "./members.ts";

test.each([LEVEL_2, LEVEL_3])("at level %i, a sample that is too large for a JavaScript Set is refused", (level) => {
  // A real set of this size would take minutes to build.
  const tree = { count: 20_000_000 } as Tree;
  const set = { context: { level, pages: { paging: PAGING, random: () => 0 } } } as unknown as Collection;
  expect(() => eachRandom(set, tree, 17_000_000, () => undefined)).toThrow(ReplyError);
});
