import fc from "fast-check";
import { expect, test } from "vitest";
import { PrefixSet } from "./prefix-set.ts";

const text = fc.string({ unit: fc.constantFrom("a", "b", "\xff"), maxLength: 3 });

test("a set covers the keys that begin with one of its prefixes", () =>
  fc.assert(
    fc.property(fc.array(text, { minLength: 1, maxLength: 6 }), text, (prefixes, key) => {
      const { covers, common } = new PrefixSet(prefixes);
      expect(covers(key)).toBe(prefixes.some((prefix) => key.startsWith(prefix)));
      expect(prefixes.every((prefix) => prefix.startsWith(common))).toBe(true);
    }),
  ));
