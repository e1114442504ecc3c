import { expect, test } from "vitest";
import { databaseOf, latin1, latin1Bytes, slot, withDatabaseNumber } from "../../../../base/index.ts";
import { type Change, OverlayChanges } from "./overlay-changes.ts";

test.each([4, 9, 40])("changes are found and ordered as in a Map, with %i keys in two databases", (keyCount) => {
  let state = keyCount;
  const below = (limit: number): number => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % limit;
  };
  const keys = Array.from({ length: keyCount }, (_, number) => latin1Bytes(`${number % 3}k${Math.floor(number / 3)}`));
  const changes = new OverlayChanges({ latin1 });
  const model = new Map<string, Change>();
  for (let step = 0; step < 600; step += 1) {
    const database = below(2);
    const at = withDatabaseNumber(database, slot(0));
    const shared = keys[below(keyCount)] as Uint8Array;
    // The last lookup is remembered by the identity of its key.
    const key = below(2) === 0 ? shared : shared.slice();
    const name = `${database} ${latin1(key)}`;
    const found = changes.find(at, key);
    expect(found).toBe(model.get(name));
    if (found === undefined) model.set(name, changes.add(at, key));
    else if (below(8) === 0) {
      changes.moveToEnd(found);
      model.delete(name);
      model.set(name, found);
    } else if (below(20) === 0) {
      changes.retain((change) => databaseOf(change.slot) !== database);
      for (const [other, change] of model) if (databaseOf(change.slot) === database) model.delete(other);
    }
    expect(changes.find(at, key)).toBe(model.get(name));
    const expected = [...model.values()];
    expect(changes.size).toBe(expected.length);
    expect(changes.toArray().map((change) => expected.indexOf(change))).toEqual([...expected.keys()]);
  }
});
