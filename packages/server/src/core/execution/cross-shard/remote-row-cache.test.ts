import { expect, test } from "vitest";
import { type GroupId, latin1Bytes, type Slot } from "../../base/index.ts";
import { newRow, RowKind } from "../../storage/store/index.ts";
import { UNREPORTED_VERSION } from "../state-machine/index.ts";
import { REMOTE_ROW_CACHE_BYTES, RemoteRowCache } from "./remote-row-cache.ts";

const SLOT = 0 as Slot;
const ROW = newRow(RowKind.string, 0, UNREPORTED_VERSION, new Uint8Array(10));

test("the deleted keys of a job queue leave the cache, while rows and absent keys in use stay", () => {
  const cache = new RemoteRowCache(
    (bytes) => String.fromCharCode(...bytes),
    () => 1 as GroupId,
  );
  const lookUp = (name: string) => cache.findOrAdd(SLOT, latin1Bytes(name));
  const [idle, paused] = [lookUp("idle"), lookUp("paused")];
  cache.setRow(idle, ROW);
  const keys = [idle, paused];
  for (let number = 0; number < 20_000; number += 1) {
    const job = lookUp(`job:${number}`);
    keys.push(job);
    cache.setRow(job, ROW);
    cache.setRow(job, null);
    cache.markUsed([lookUp("paused"), job]);
    cache.shrink(REMOTE_ROW_CACHE_BYTES);
  }
  const kept = keys.filter((one) => cache.find(SLOT, one.key) === one);
  expect(kept.length).toBeLessThan(5_000);
  expect(kept.slice(0, 2)).toEqual([idle, paused]);
  expect(cache.bytes).toBe(kept.reduce((sum, one) => sum + one.keyBytes + one.bytes, 0));
});
