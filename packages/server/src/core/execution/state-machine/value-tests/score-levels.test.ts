import { expect, test } from "vitest";
import { groupId, LEVEL_5, LEVEL_6, latin1 } from "../../../base/index.ts";
import { ReplyWriter } from "../../resp/index.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";

/** A script computes the slot of its key, which must be the slot of all test entries. */
const KEY = "k10884";

test.each([
  "'zscore',KEYS[1],'m'",
  "'zmscore',KEYS[1],'m'",
  "'zincrby',KEYS[1],0,'m'",
  "'zrank',KEYS[1],'m','withscore'",
  "'zrange',KEYS[1],0,-1,'withscores'",
  "'zunion',1,KEYS[1],'withscores'",
  "'zscan',KEYS[1],0",
  "'zpopmin',KEYS[1],1",
])("a script gets all digits of a score from level 6 on: %s", (call) => {
  const seenAt = (level: number): string | undefined => {
    const entries = new Entries().raise(level);
    entries.add(`zadd ${KEY} 1152921504606846976 m`, `eval return(cjson.encode(redis.call(${call}))) 1 ${KEY}`);
    const replica = new Replica(0, {}, undefined, { lua: testLua, shardOf: () => groupId(1), onEffect: () => {} });
    replica.apply(entries);
    return [...replica.replies.values()].at(-1);
  };
  expect(seenAt(LEVEL_5)).toContain("1152921504606847000");
  expect(seenAt(LEVEL_6)).toContain("1152921504606846976");
});

test.each([
  [2 ** 60, "1152921504606846976"],
  [-(2 ** 62), "-4611686018427387904"],
  [2 ** 62 + 1024, "4611686018427389000"],
])("a client gets the score %d as from Valkey 9", (value, text) => {
  const writer = new ReplyWriter();
  writer.resp = 3;
  writer.reply({ type: "double", value });
  const sent: string[] = [];
  writer.sendTo((bytes) => sent.push(latin1(bytes)) > 0);
  expect(sent).toEqual([`,${text}\r\n`]);
});
