import { expect, test } from "vitest";
import { groupId, LEVEL_4, LEVEL_5 } from "../../../base/index.ts";
import { bytesFrom, rdbString, withTrailer } from "../../../rdb/testing/payloads.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";

function repliesOf(entries: Entries, count: number): string[] {
  const replica = new Replica(0, {}, undefined, { lua: testLua, shardOf: () => groupId(1), onEffect: () => {} });
  replica.apply(entries);
  return [...replica.replies.values()].slice(-count);
}

/** A script computes the slot of its key, which must be the slot of all test entries. */
const KEY = "k10884";
const DOCUMENT = '[{"id":2},{"id":4}]';

// The operands start at `$`, because `@` marks a watched key in the line of a transaction.
test.each(
  [
    "$[?($[0].id%2!=0)]",
    "[?($[0].id-2!=0)]",
    "$[?($[*].id!=2)]",
    "$[?(!($=~1))]",
    "$[?($.length!=2)]",
    "$[?(!$.0)]",
  ].flatMap((path) => [
    `json.del ${KEY} ${path}`,
    `exec json.del ${KEY} ${path}`,
    `eval return(redis.call('json.del',KEYS[1],ARGV[1])) 1 ${KEY} ${path}`,
  ]),
)("%s deletes everything at level 4, and is refused from level 5 on", (line) => {
  const run = (level: number): string[] => {
    const entries = new Entries().raise(level);
    entries.add(`json.set ${KEY} $ ${DOCUMENT}`, line, `exec json.get ${KEY}`);
    return repliesOf(entries, 2);
  };
  expect(run(LEVEL_4)).toEqual([expect.stringMatching(/^\[?2\]?$/), "[(nil)]"]);
  expect(run(LEVEL_5)).toEqual([expect.stringContaining("invalid path at offset"), `["${DOCUMENT}"]`]);
});

test.each([
  [LEVEL_4, 80, "OK"],
  [LEVEL_4, 81, "version or checksum"],
  [LEVEL_5, 81, "OK"],
  [LEVEL_5, 82, "version or checksum"],
])("at level %i, RESTORE of RDB version %i replies %s", (level, version, reply) => {
  const entries = new Entries().raise(level);
  entries.addWords("restore", "k", "0", withTrailer(bytesFrom(0, rdbString("v")), version));
  expect(repliesOf(entries, 1)[0]).toContain(reply);
});
