import { expect, test } from "vitest";
import { index, latin1Bytes } from "../../base/index.ts";
import type { KeyCursor, ScannedKeys } from "./index.ts";
import { databaseZero, flush, makeKeyspace } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

test("a scan among tombstones advances with empty results, and misses no unflushed key", () => {
  const world = new World();
  world.engine.tombstonesPerStep = 1;
  const keyspace = makeKeyspace(world);
  const slot = slotOf("k");
  const keys = Array.from({ length: 150 }, (_, at) => latin1Bytes(`k${100 + at}`));
  for (const key of keys) keyspace.put(slot, key, row("v"));
  keyspace.setAppliedIndex(index(1));
  flush(world);
  for (const key of keys.slice(0, -1)) keyspace.delete(slot, key);
  keyspace.setAppliedIndex(index(2));
  flush(world);
  for (const key of ["k140", "k163", "k164"]) keyspace.put(slot, latin1Bytes(key), row("v"));

  const results: string[][] = [];
  for (let after: KeyCursor | undefined = { slot, key: undefined }; after !== undefined; ) {
    const range = { after, toSlot: slot, keysMax: 10, withExpiries: false };
    const result: ScannedKeys | undefined = world.get((done) =>
      world.store?.scanKeys(databaseZero(keyspace), range, done),
    );
    results.push(result?.keys.map(({ key }) => key) ?? []);
    after = result?.complete === false ? result.upTo : undefined;
  }
  expect(results).toEqual([[], ["k140", "k163"], ["k164"], [], ["k249"]]);
});
