import { expect, test } from "vitest";
import { type Slot, slot } from "../../base/index.ts";
import { BufferedCollection, CommandAborted } from "./index.ts";
import { NO_STORE } from "./page-store.ts";

test("a scan over pages that are not in memory restarts only a few times, not once per leaf or parent", () => {
  const shapes = [{ keyBytes: 0, leafBytes: 256 }];
  const none = new Uint8Array(0);
  const value = new BufferedCollection(
    shapes,
    undefined,
    { ...NO_STORE, page: () => undefined, allocateValueId: () => 1 },
    slot(0),
  );
  const tree = value.tree(0);
  for (let i = 0; i < 40_000; i += 1) {
    tree.seekAt(i);
    tree.insert(none, none, new Uint8Array(20));
  }
  const { payload: saved, pages } = value.encodeChanges();
  const payload = saved.slice();
  const there = new Set<number>();
  const missing = new Set<number>();
  const page = (number: number): Uint8Array | undefined => {
    if (there.has(number)) return pages.get(number) as Uint8Array;
    missing.add(number);
    return undefined;
  };
  const store = {
    ...NO_STORE,
    page: (_slot: Slot, _value: number, number: number) => page(number),
    allocateValueId: () => 1,
  };
  const walk = (): number => {
    const found = new BufferedCollection(shapes, payload, store, slot(0)).tree(0);
    let members = 0;
    for (let hasElement = found.seekAt(0); hasElement; hasElement = found.next()) members += 1;
    return members;
  };
  let starts = 0;
  let members = 0;
  while (members === 0) {
    starts += 1;
    try {
      members = walk();
    } catch (error) {
      if (!(error instanceof CommandAborted)) throw error;
      for (const number of missing) there.add(number);
      missing.clear();
    }
  }
  expect(members).toBe(40_000);
  expect(pages.size).toBeGreaterThan(3_000);
  expect(starts).toBeLessThan(20);
});
