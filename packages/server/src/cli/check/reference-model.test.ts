import fc from "fast-check";
import { expect, test } from "vitest";
import { SeededRandom } from "../../core/base/index.ts";
import { ReferenceModel } from "./reference-model.ts";

const step = fc.record({ put: fc.boolean(), key: fc.integer({ min: 0, max: 9 }).map(String), value: fc.string() });

test("the model matches a Map, and a random key always exists", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), fc.nat(), (steps, seed) => {
      const random = new SeededRandom(seed);
      const expected = new Map<string, string>();
      const model = new ReferenceModel();
      for (const { put, key, value } of steps) {
        if (put) {
          expected.set(key, value);
          model.put(key, value);
        } else {
          expected.delete(key);
          model.delete(key);
        }
        expect(model.size).toBe(expected.size);
        expect(model.get(key)).toBe(expected.get(key));
        const drawn = model.randomKey(random);
        expect(drawn === undefined ? expected.size === 0 : expected.has(drawn)).toBe(true);
      }
      const reached = new Set(Array.from({ length: expected.size * 60 }, () => model.randomKey(random)));
      expect(reached.size).toBe(expected.size);
    }),
  );
});

test("deleted keys are remembered", () => {
  const model = new ReferenceModel();
  expect(model.randomDeleted(new SeededRandom(1))).toBeUndefined();
  model.put("a", "1");
  model.delete("a");
  expect(model.randomDeleted(new SeededRandom(1))).toBe("a");
});
