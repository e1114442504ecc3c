import { expect, test } from "vitest";
import { Info } from "../store/info.ts";
import { evictedBetween } from "./eviction.ts";

const info = (evicted: number, uptime: number): Info =>
  new Info(`uptime_in_seconds:${uptime}\r\nevicted_keys:${evicted}\r\n`);

test.each([
  ["has evicted nothing more", info(7, 100), info(7, 110), 0],
  ["has evicted more", info(7, 100), info(9, 110), 2],
  ["has restarted", info(0, 100), info(0, 3), undefined],
  ["has reset its counter", info(7, 100), info(0, 110), undefined],
  ["has stopped replying", info(0, 100), new Info(undefined), undefined],
  ["was not known at first", undefined, info(0, 110), undefined],
])("the evictions of a server that %s", (_what, before, after, count) => {
  expect(evictedBetween(before, after, 10_000)).toBe(count);
});
