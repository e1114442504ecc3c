import { expect, test } from "vitest";
import { Glob } from "../../base/index.ts";
import { mayGetEvents, mayGetMisses } from "./event-channels.ts";

test.each<[kind: "channel" | "pattern", name: string, events: boolean, misses: boolean]>([
  ["channel", "news", false, false],
  ["channel", "*", false, false],
  ["channel", "__key", false, false],
  ["channel", "__redis__:invalidate", false, false],
  ["channel", "__keyspace@0__:user", true, true],
  ["channel", "__keyevent@0__:expired", true, false],
  ["channel", "__keyevent@15__:keymiss", true, true],
  ["pattern", "news.*", false, false],
  ["pattern", "__key", false, false],
  ["pattern", "__keyring*", false, false],
  ["pattern", "*", true, true],
  ["pattern", "*:news", true, true],
  ["pattern", "[_]_key*", true, true],
  ["pattern", "\\__keyspace@0__:a", true, true],
  ["pattern", "__keyspace@?__:*", true, true],
  ["pattern", "__keyevent@*__:expired", true, false],
  ["pattern", "__keyevent@*", true, true],
])("the %s %s may get events: %s, and misses: %s", (kind, name, events, misses) => {
  const pattern = kind === "pattern" ? new Glob(name) : undefined;
  expect([mayGetEvents(name, pattern), mayGetMisses(name, pattern)]).toEqual([events, misses]);
});
