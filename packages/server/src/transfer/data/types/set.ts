import { textOf } from "../store/replies.ts";
import { digestOfFacts } from "../values/digest.ts";
import { firstPart } from "../values/value.ts";
import { addCommands, readAll, scanMembers, storedElements } from "./members.ts";
import { estimateByCount } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

export const setType: TransferType = {
  lineForm: "members",
  estimateBytes: estimateByCount("SCARD"),
  readWhole: (source, key) => readAll(source, key, "set", 1, ["SMEMBERS", key]),
  readItems: (reader, add) => scanMembers(reader, 1, ["SCARD", "SSCAN"], (items) => items.forEach(add)),
  ...storedElements(
    "set",
    "unordered",
    ({ name }) => [name],
    (packer, leaf, { nameAt, valueAt }) => packer.addRanges(leaf, nameAt, valueAt, 0, 0),
  ),
  toSource: (value) => ({ type: "set", count: value.count, members: value.map(firstPart) }),
  commands: (value) => addCommands("sadd", [0], value),
  digest: (value) => digestOfFacts(value, ([member]) => [[textOf(member)]]),
};
