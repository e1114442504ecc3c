import { ByteWriter } from "sherd/core/base";
import { Violation } from "../world/index.ts";

/**
 * Fails the run if a number loses its high bits in a 32-bit field of a row or message. Code that means a counter to wrap
 * does that itself. Returns a function that ends the check.
 */
export function checkNarrowFields(): () => void {
  const u32 = Reflect.get(ByteWriter.prototype, "u32");
  ByteWriter.prototype.u32 = function (this: ByteWriter, value: number): void {
    if (value >= 2 ** 32) throw new Violation("a number fits into its field", `${value} was written as a u32`);
    u32.call(this, value);
  };
  return () => {
    ByteWriter.prototype.u32 = u32;
  };
}
