import { scoreIn, stored } from "../../../core/execution/commands/index.ts";
import { quoted } from "../export-file/json-bytes.ts";
import { textOf } from "../store/replies.ts";
import { digestOfFacts } from "../values/digest.ts";
import { firstPart, type Item, scoreText } from "../values/value.ts";
import { addCommands, byRange, readAll, storedElements } from "./members.ts";
import { estimateByCount } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

function scoreOf(item: Item): number {
  const score = scoreIn(item[1] as Uint8Array);
  return Number.isNaN(score) ? Number(textOf(item[1]).replace(/inf$/i, "Infinity")) : score;
}

function whyInvalid([member, score]: Item): string | undefined {
  if (!Number.isNaN(scoreIn(score as Uint8Array))) return undefined;
  const [name, text] = [member, score].map((part) =>
    quoted(Buffer.from((part as Uint8Array).subarray(0, 100)).toString()),
  );
  return `the score of ${name} is ${text}, but must be a number such as "1.5", "2e3" or "-inf"`;
}

export const sortedSetType: TransferType = {
  lineForm: "pairs",
  estimateBytes: estimateByCount("ZCARD"),
  readWhole: (source, key) => readAll(source, key, "zset", 2, ["ZRANGE", key, "0", "-1", "WITHSCORES"]),
  readItems: byRange(2, "ZCARD", "ZRANGE", "WITHSCORES"),
  ...storedElements(
    "zset",
    "unordered",
    ({ key, name }) => [name, Buffer.from(scoreText(stored.scoreOfKey(key)), "latin1")],
    (packer, leaf, { keyAt, nameAt, valueAt }) =>
      packer.scored(leaf.subarray(nameAt, valueAt), stored.scoreAt(leaf, keyAt)),
  ),
  toSource: (value) => ({
    type: "zset",
    count: value.count,
    members: value.map((item) => ({ member: firstPart(item), score: scoreOf(item) })),
  }),
  checkItems: () => ({ add: whyInvalid }),
  commands: (value) => addCommands("zadd", [1, 0], value),
  digest: (value) => digestOfFacts(value, (item) => [[textOf(item[0]), String(scoreOf(item))]]),
};
