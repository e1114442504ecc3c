import { textOf } from "../store/replies.ts";
import { digestOfFacts } from "../values/digest.ts";
import { firstPart } from "../values/value.ts";
import { addCommands, byRange, readAll, storedElements } from "./members.ts";
import { estimateByCount } from "./sizes.ts";
import type { TransferType } from "./transfer-type.ts";

export const listType: TransferType = {
  lineForm: "members",
  estimateBytes: estimateByCount("LLEN"),
  readWhole: (source, key) => readAll(source, key, "list", 1, ["LRANGE", key, "0", "-1"]),
  readItems: byRange(1, "LLEN", "LRANGE"),
  ...storedElements(
    "list",
    "ordered",
    ({ value }) => [value],
    (packer, leaf, { valueAt, end }) => packer.addRanges(leaf, valueAt, end, 0, 0),
  ),
  toSource: (value) => ({ type: "list", count: value.count, members: value.map(firstPart) }),
  commands: (value) => addCommands("rpush", [0], value),
  digest: (value) => digestOfFacts(value, ([member], index) => [[String(index), textOf(member)]]),
};
