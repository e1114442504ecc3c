import { expect, test } from "vitest";
import { latin1Bytes } from "../../../../base/index.ts";
import { commandByName, commandsByOpcode } from "../../table.ts";
import { maySetTtl, type TtlKind } from "./ttl-use.ts";

const KINDS: readonly TtlKind[] = ["relative", "absolute"];

test.each([
  ["set ex v", ""],
  ["set k v nx Px 5", "relative"],
  ["set k v exat 5", "absolute"],
  ["restore k 5 payload", "relative absolute"],
  ["restore k 5 payload absttl", "absolute"],
  ["eval return 0", "relative absolute"],
  ["eval_ro return 0", ""],
  ["hset k ex 5", ""],
])("%s may set these kinds of TTL: %s", (line, kinds) => {
  const [name, ...args] = line.split(" ").map(latin1Bytes);
  expect(KINDS.filter((kind) => maySetTtl(kind, commandByName(name!)!, args)).join(" ")).toBe(kinds);
});

test("every write whose syntax has a time is recognized, unless that time is no TTL", () => {
  const args = ["k", "ex", "exat"].map(latin1Bytes);
  const timed = commandsByOpcode.filter(({ flags, syntax }) => flags.includes("write") && /seconds|ttl/i.test(syntax));
  const others = timed.filter((spec) => !KINDS.some((kind) => maySetTtl(kind, spec, args)));
  expect(others.map(({ name }) => name).sort()).toEqual(["xclaim", "xreadgroup"]);
});
