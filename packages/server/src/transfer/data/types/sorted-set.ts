import { stored } from "../../../core/execution/commands/index.ts";
import { digestOfFacts } from "../digest.ts";
import { textOf } from "../replies.ts";
import { firstPart, type Item, scoreText } from "../value.ts";
import { addCommands, byRange, readAll, storedElements, whyMemberTooLarge } from "./members.ts";
import { estimateByCount } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

const scoreOf = (item: Item): number => Number(textOf(item[1]).replace(/inf$/i, "Infinity"));

export const sortedSetType: TransferType = {
  lineForm: "pairs",
  estimateBytes: estimateByCount("ZCARD"),
  readWhole: (source, key) => readAll(source, key, "zset", 2, ["ZRANGE", key, "0", "-1", "WITHSCORES"]),
  readItems: byRange(2, "ZCARD", "ZRANGE", "WITHSCORES"),
  ...storedElements("zset", "unordered", ({ key, name }) => [
    name,
    Buffer.from(scoreText(stored.scoreOfKey(key)), "latin1"),
  ]),
  toSource: (value) => ({
    type: "zset",
    count: value.count,
    members: value.map((item) => ({ member: firstPart(item), score: scoreOf(item) })),
  }),
  whyUnstorable: whyMemberTooLarge,
  commands: (value) => addCommands("zadd", [1, 0], value),
  digest: (value) => digestOfFacts(value, (item) => [[textOf(item[0]), String(scoreOf(item))]]),
};
