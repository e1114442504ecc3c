import { expect, test } from "vitest";
import { groupId, hasMultiSlotFlag, latin1Bytes, SLOT_COUNT } from "../../../../base/index.ts";
import { denialOf, parseUser } from "../../../acl/index.ts";
import { ScriptTexts, ShardScripts } from "../../../scripting/index.ts";
import { testLua } from "../../../scripting/testing/lua.ts";
import { ABORTED, type CommandSpec, commandByName, type ShardOf, validateCommand } from "../../index.ts";
import { Rows } from "../../testing/rows.ts";

function parsed(line: string): [CommandSpec, Uint8Array[]] {
  const [name, ...args] = line.split(" ").map(latin1Bytes);
  return [commandByName(name as Uint8Array) as CommandSpec, args];
}

function routeOf(line: string, shardOf: ShardOf | undefined): string {
  const slot = validateCommand(...parsed(line), shardOf);
  if (typeof slot === "number") return hasMultiSlotFlag(slot) ? "shard" : "slot";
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
  const denial = denialOf(parseUser({ name: "u", rules: `on nopass ${keys} +@all` }), ...parsed(line));
  expect(denial?.reply?.text ?? denial?.object).toBe(expected);
});

test("a long weight counts toward the memory limit each time that it is read", () => {
  let memoryLeft = 1_000_000;
  const rows = Object.assign(new Rows(), {
    chargeBuffered: (bytes: number) => void (memoryLeft -= bytes),
    charge: () => memoryLeft >= 0,
  });
  rows.run("set", "wx", "w".repeat(100_000));
  rows.run("rpush", "l", ...Array.from({ length: 50 }, () => "x"));
  expect(rows.run("sort", "l", "by", "w*")).toBe(ABORTED);
});

test("a script looks at all slots only once, however often it sorts", () => {
  let lookups = 0;
  const shardOf: ShardOf = () => {
    lookups += 1;
    return groupId(1);
  };
  const libraries = { read: () => undefined, readToReplace: () => undefined, replace: () => false };
  const scripts = new ShardScripts({ lua: testLua, shardOf }, new ScriptTexts(), libraries);
  Object.assign(new Rows(), { scripts }).run("eval", "for i = 1, 20 do redis.call('sort', 'l', 'by', 'w*') end", "0");
  expect(lookups).toBeGreaterThan(SLOT_COUNT);
  expect(lookups).toBeLessThan(2 * SLOT_COUNT);
});
