import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter, concatBytes, ZeroCopyWriter } from "./index.ts";

test("the parts contain all written bytes in order, and large values are not copied", () => {
  const values = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 12 });
  fc.assert(
    fc.property(values, (written) => {
      const lending = new ZeroCopyWriter(1, 6);
      const copying = new ByteWriter();
      for (const out of [lending, copying]) for (const value of written) out.block(value);
      expect(concatBytes(lending.parts())).toEqual(copying.view());
      expect(lending.length).toBe(copying.length);
      const large = written.filter((value) => value.length >= 6);
      expect(lending.parts().filter((part) => large.some((value) => value === part))).toEqual(large);
      lending.reset();
      expect(lending.parts()).toEqual([]);
    }),
  );
});
