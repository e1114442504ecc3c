import { expect, test } from "vitest";
import { checkAbandonedWrites, type KeyWrite } from "./abandoned-writes.ts";

const done = (name: string, sent: number): KeyWrite => ({
  name,
  sent,
  isPop: false,
  needsNotice: false,
  isAcknowledged: true,
});
const LEFT: KeyWrite = { ...done("a", 1), isAcknowledged: false, abandoned: { closed: 10, noticed: 20 } };
const POP: KeyWrite = { ...LEFT, isPop: true };
const BLOCKED: KeyWrite = { ...POP, name: "z", needsNotice: true };

const check = (writes: KeyWrite[], names: string[]) => (): void =>
  checkAbandonedWrites({ key: "k", writes, names, mayBeFlushed: false, isOrdered: true });

test.each([
  ["comes first", [LEFT, done("b", 11)], ["a", "b"]],
  ["is dropped", [LEFT, done("b", 11)], ["b"]],
  ["follows a write that was sent before the close", [LEFT, done("b", 9)], ["b", "a"]],
  ["pops an earlier element", [POP, done("b", 9)], []],
  ["is still blocked, because the close has not arrived", [BLOCKED, done("b", 11)], []],
])("an abandoned write is accepted if it %s", (_, writes, names) => {
  expect(check(writes, names)).not.toThrow();
});

test.each([
  ["follows a later write", [LEFT, done("b", 11)], ["b", "a"]],
  ["pops a later element", [POP, done("b", 11)], []],
  ["is still blocked after the close has arrived", [BLOCKED, done("b", 21)], []],
  ["pops one of two later elements", [POP, BLOCKED, done("b", 11), done("c", 12)], []],
])("an abandoned write is reported if it %s", (_, writes, names) => {
  expect(check(writes, names)).toThrow("never takes effect after a later one");
});

test("doubled and lost writes are reported", () => {
  expect(check([LEFT], ["a", "a"])).toThrow("takes effect once");
  expect(check([done("b", 1)], [])).toThrow("takes effect once");
});
