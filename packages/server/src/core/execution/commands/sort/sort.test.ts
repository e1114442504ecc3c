import { expect, test } from "vitest";
import { groupId, isInAnySlots, latin1Bytes, SLOT_COUNT } from "../../../base/index.ts";
import { denialOf, readUser } from "../../acl/index.ts";
import { type CommandSpec, commandByName, type ShardOf, validateCommand } from "../index.ts";

function parsed(line: string): [CommandSpec, Uint8Array[]] {
  const [name, ...args] = line.split(" ").map(latin1Bytes);
  return [commandByName(name as Uint8Array) as CommandSpec, args];
}

function routeOf(line: string, shardOf: ShardOf | undefined): string {
  const slot = validateCommand(...parsed(line), shardOf);
  if (typeof slot === "number") return isInAnySlots(slot) ? "shard" : "slot";
  return slot.type === "error" ? slot.kind : slot.type;
}

const ONE_SHARD: ShardOf = () => groupId(1);
/** The tags b and c are in the first shard, and a is in the second. */
const TWO_SHARDS: ShardOf = (slot) => groupId(slot < SLOT_COUNT / 2 ? 1 : 2);

test.each([
  ["sort {b}l by {b}w* get # get plain get {b}h*->f store {b}d", "slot slot slot"],
  ["sort {b}l by w* by nosort", "slot slot slot"],
  ["sort {b}l get {c}w*", "CROSSSLOT shard shard"],
  ["sort_ro {b}l get {a}w*", "CROSSSLOT shard CROSSSLOT"],
  ["sort {b}l by w*", "CROSSSLOT shard CROSSSLOT"],
  ["sort {b}l by *{b}", "CROSSSLOT shard CROSSSLOT"],
  ["sort {b}l by {}{b}*", "CROSSSLOT shard CROSSSLOT"],
  ["sort {b}l by {b*}", "CROSSSLOT shard CROSSSLOT"],
])("%s is routed by the keys that its patterns can name", (line, routes) => {
  expect([undefined, ONE_SHARD, TWO_SHARDS].map((shardOf) => routeOf(line, shardOf)).join(" ")).toBe(routes);
});

test.each([
  ["~l ~w*", "sort l by nosort get #", undefined],
  ["~l ~w*", "sort l by w*", "BY option of SORT denied due to insufficient ACL permissions."],
  ["~l %W~*", "sort_ro l get w*->f", "GET option of SORT denied due to insufficient ACL permissions."],
  ["%R~*", "sort l by w* get h*", undefined],
  ["%R~*", "sort l store d", "d"],
  ["%R~* %W~d", "sort l store d store e", "e"],
  ["%R~* %W~d", "georadius l 0 0 1 m store e storedist d", undefined],
  ["%R~* %W~d", "georadiusbymember l store 1 m store e", "e"],
])("ACL rules %s and %s", (keys, line, expected) => {
  const denial = denialOf(readUser({ name: "u", rules: `on nopass ${keys} +@all` }), ...parsed(line));
  expect(denial?.reply?.text ?? denial?.object).toBe(expected);
});
