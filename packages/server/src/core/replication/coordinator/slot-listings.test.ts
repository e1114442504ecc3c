import { expect, onTestFinished, test, vi } from "vitest";
import { restrictedScript } from "../../execution/commands/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { LOCK_REPLY_CODEC, NO_SLOT_KEYS } from "../../execution/state-machine/index.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";

test("the shards send nothing for the empty slots of a page of SCAN", () => {
  const cluster = new TestCluster(3);
  for (const key of ["a", "b", "c"]) cluster.direct(`set ${key} 1`);
  const decode = vi.spyOn(LOCK_REPLY_CODEC, "decode");
  onTestFinished(() => decode.mockRestore());
  const { spec, slot, args } = parse(["eval", "return redis.call('scan', 0)", "0"]) as Parsed;
  let reply = "no reply";
  cluster.submit({ ...restrictedScript(spec, args, "", false, true), slot }, (given) => (reply = shown(given)));
  cluster.runUntilIdle();
  expect(reply).toBe('["0" ["b" "c" "a"]]');
  expect(decode).toHaveBeenCalled();
  expect(Math.max(...decode.mock.calls.map(([bytes]) => bytes.length))).toBeLessThan(300);
});

test("a listing keeps the positions of its empty and oversized slots", () => {
  const listing = [NO_SLOT_KEYS, { names: "a", lengths: [0, 1], expiries: [0, 9] }, null, NO_SLOT_KEYS];
  const reply = { logTimeMs: 0, keyCounts: new Array(16).fill(0), scriptBytesLeft: 0, lists: [], libraryVersion: 0 };
  expect(LOCK_REPLY_CODEC.decode(LOCK_REPLY_CODEC.encode({ ...reply, listing })).listing).toEqual(listing);
});
