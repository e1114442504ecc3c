// Runs before every test file. `toEqual` walks a byte array element by element, which takes seconds per megabyte, so
// two byte arrays of the same class are compared by `Buffer.compare` instead.
import { expect } from "vitest";

function equalBytes(left: unknown, right: unknown): boolean | undefined {
  if (!(left instanceof Uint8Array && right instanceof Uint8Array)) return undefined;
  return left.constructor === right.constructor ? Buffer.compare(left, right) === 0 : undefined;
}

// Test files share a process, and with it the list of testers.
const ADDED = Symbol.for("sherd.equalBytes");
if (!(ADDED in globalThis)) {
  Object.defineProperty(globalThis, ADDED, { value: true });
  expect.addEqualityTesters([equalBytes]);
}
