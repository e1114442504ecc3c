import { expect, test } from "vitest";
import { groupId, LEVEL_7, LEVEL_8, latin1 } from "../../../base/index.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";

function shardAt(level: number) {
  const seen: string[] = [];
  const log = new Entries().raise(level);
  const replica = new Replica(1 << 20, {}, undefined, {
    lua: testLua,
    shardOf: () => groupId(1),
    onEffect: (effect) => seen.push(effect.type),
    onMessage: (_, number, message) => seen.push(`${number} ${message.type === "publish" && latin1(message.message)}`),
  });
  const run = (...lines: string[]): void => {
    for (const line of lines) log.add(line);
    replica.apply(log, () => false);
  };
  return { seen, replica, run };
}

const publish = (text: string): string => `eval redis.call('publish','c',ARGV[1]) 0 ${text}`;

test("a replay gives messages their old numbers, and a discarded transaction takes none", () => {
  const { seen, replica, run } = shardAt(LEVEL_8);
  run(publish("a"), `exec k@5 ; ${publish("discarded")}`);
  replica.flush();
  run(`exec ${publish("b")} ; ${publish("c")}`);
  replica.crash();
  run(publish("d"));
  expect(seen).toEqual(["1 a", "2 b", "3 c", "2 b", "3 c", "4 d"]);
});

test.each([
  [LEVEL_7, 0, "publish"],
  [LEVEL_8, 1, "1 a"],
])("at level %i, a message adds %i system rows", (level, rows, sent) => {
  const { seen, replica, run } = shardAt(level);
  const rowsAfter = (line: string): number => {
    run(line);
    replica.flush();
    return replica.rowsOf(RowClass.system);
  };
  const before = rowsAfter(publish("").trim());
  expect([rowsAfter(publish("a")) - before, seen]).toEqual([rows, [sent]]);
});
