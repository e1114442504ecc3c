import { EMPTY_BYTES, inRanges, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { stores } from "../../machinery/events/rules.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, type StepFields, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands, type KeyLayout, type ShardCommand } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { chargeForCopy, chargeOrAbort, withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { beginPacking } from "../collections/large/reads.ts";
import { commitOverwrite } from "../collections/large/store.ts";
import { checkPackedSize } from "../collections/reply-size.ts";
import { LIST } from "../collections/types.ts";
import { openForOverwrite } from "../sorted-sets/sorted-set-store.ts";
import { derivedKeysOf, type SortOptions, sortOptions } from "./options.ts";
import { type Selection, selectElements } from "./order.ts";
import { PatternReader } from "./pattern.ts";

/** The work of returning one value and of appending one to a list, in addition to that of its bytes. */
const VALUE_WORK_BYTES = 128;
const APPEND_WORK_BYTES = 512;

/** Calls `take` with each value of the result, or with undefined for a missing one. Returns their number. */
function* eachResult(
  context: CommandContext,
  slot: Slot,
  { elements, order }: Selection,
  { gets }: SortOptions,
  take: (value: Uint8Array | undefined) => void,
): Steps<number> {
  const reader = new PatternReader(context, slot);
  yield* inRanges(order.length, stepElementsOf(context, gets.length), (from, to) => {
    for (let i = from; i < to; i += 1) {
      const element = elements.nameOf(order[i] as number);
      for (const pattern of gets) {
        const value = reader.valueFor(pattern, element);
        chargeOrAbort(context, VALUE_WORK_BYTES + (value?.length ?? 0));
        // After a miss, the result depends on what is cached. It must not decide that the reply is too large.
        if (!reader.hasMissed) take(value);
      }
    }
  });
  return reader.hasMissed ? abortCommand() : order.length * gets.length;
}

function* sort(context: CommandContext, slot: Slot, key: Uint8Array, options: SortOptions): Steps<Reply> {
  const { target, gets } = options;
  const list = target === undefined ? undefined : openForOverwrite(context, slot, target, LIST);
  const selection = yield* selectElements(context, slot, key, options);
  if (list === undefined) {
    const { length } = selection.order;
    checkPackedSize(context, length * gets.length);
    const reply = beginPacking(context, length > stepElementsOf(context, gets.length));
    const pack = (value: Uint8Array | undefined): void => (value === undefined ? reply.nil() : reply.bulk(value));
    return reply.items("array", yield* eachResult(context, slot, selection, options, pack));
  }
  yield* eachResult(context, slot, selection, options, (value = EMPTY_BYTES) => {
    chargeOrAbort(context, APPEND_WORK_BYTES);
    chargeForCopy(context, value.length);
    list.insertAt(list.tree.count, value);
  });
  return commitOverwrite(list);
}

const sorting = (
  mayStore: boolean,
): KeyLayout &
  Pick<ShardCommand, "complexity" | "level" | "arity" | "aclCategories" | "derivedKeysIn" | "check"> &
  StepFields => ({
  complexity: "O(N) for N elements, and one lookup per element for each pattern",
  level: 3,
  arity: -2,
  aclCategories: ["@set", "@sortedset", "@list", "@dangerous"],
  keys: ONE_KEY,
  keysIn(args) {
    const { target } = sortOptions(args, mayStore);
    return target === undefined ? [arg(args, 0)] : [arg(args, 0), target];
  },
  keySpecs: [{ use: "RO access", at: 1 }, { use: "RO access" }, ...(mayStore ? [{ use: "OW update" } as const] : [])],
  derivedKeysIn: (args) => derivedKeysOf(sortOptions(args, mayStore)),
  check: toCheck((args) => sortOptions(args, mayStore)),
  ...alwaysInSteps((context, slot, args) =>
    withTemporaryMemoryInSteps(context, sort(context, slot, arg(args, 0), sortOptions(args, mayStore))),
  ),
});

const OPTIONS = "[BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]";

export const sortCommands: readonly CommandSpec[] = defineCommands("sort", [
  {
    name: "sort",
    syntax: `SORT key ${OPTIONS} [STORE destination]`,
    summary:
      "Sorts a list, set or sorted set numerically, or byte by byte with ALPHA. For each element, BY and GET " +
      "read another key, whose name is the pattern with * replaced by the element. STORE saves the result as a " +
      "list.",
    since: "1.0.0",
    duration: "long",
    opcode: 493,
    flags: ["write", "denyoom"],
    keyUses: ["RO access", "OW update"],
    replies: ["array", "integer"],
    events: stores("sortstore"),
    ...sorting(true),
  },
  {
    name: "sort_ro",
    syntax: `SORT_RO key ${OPTIONS}`,
    summary: "Works like SORT without STORE. This is faster, because nothing is written to the Raft log.",
    since: "7.0.0",
    duration: "long",
    opcode: 494,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array"],
    ...sorting(false),
  },
]);
