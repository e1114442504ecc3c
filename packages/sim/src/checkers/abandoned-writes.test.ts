import { expect, test } from "vitest";
import { type CauseKind, FaultRecord } from "../evidence/index.ts";
import { judge } from "../excuses/index.ts";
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
const UNDECLARED: KeyWrite = { ...done("c", 12), isUndeclared: true };
const LATER_POP: KeyWrite = { ...POP, name: "y", sent: 30, abandoned: { closed: 40, noticed: 50 } };

/** Moments serve as the times of the record. */
const check = (writes: KeyWrite[], names: string[], cause?: readonly [CauseKind, number]) => (): void => {
  const record = new FaultRecord();
  if (cause !== undefined) record.add(cause[0], {}, cause[1], cause[1]);
  checkAbandonedWrites({
    key: "k",
    writes,
    names,
    judge: (anomaly, fromMs, untilMs) => judge({ anomaly, fromMs, untilMs, key: "k" }, record),
  });
};

test.each([
  ["comes first", [LEFT, done("b", 11)], ["a", "b"]],
  ["is dropped", [LEFT, done("b", 11)], ["b"]],
  ["follows a write that was sent before the close", [LEFT, done("b", 9)], ["b", "a"]],
  ["pops an earlier element", [POP, done("b", 9)], []],
  ["pops only the element of a script that does not declare the key", [POP, done("b", 11), UNDECLARED, LATER_POP], []],
  ["is still blocked, because the close has not arrived", [BLOCKED, done("b", 11)], []],
])("an abandoned write is accepted if it %s", (_, writes, names) => {
  expect(check(writes, names)).not.toThrow();
});

test.each([
  ["follows a later write", [LEFT, done("b", 11)], ["b", "a"]],
  ["pops a later element", [POP, done("b", 11)], []],
  ["is still blocked after the close has arrived", [BLOCKED, done("b", 21)], []],
  ["pops a later element beside an undeclared one", [POP, { ...POP, name: "z" }, done("b", 11), UNDECLARED], []],
  ["pops one of two later elements", [POP, BLOCKED, done("b", 11), done("c", 12)], []],
])("an abandoned write is reported if it %s", (_, writes, names) => {
  expect(check(writes, names)).toThrow("never takes effect after a later one");
});

test("doubled and lost writes are reported", () => {
  expect(check([LEFT], ["a", "a"])).toThrow("takes effect once");
  expect(check([done("b", 1)], [])).toThrow("takes effect once");
});

test("a flush excuses only the loss of the writes that were sent before its end", () => {
  const writes = [done("a", 1), done("b", 11)];
  expect(check(writes, ["b"], ["FLUSHALL in flight", 5])).not.toThrow();
  expect(check(writes, [], ["FLUSHALL in flight", 5])).toThrow(/has lost b,[^]*needs "FLUSHALL in flight"/);
});

test("a write without a session excuses only the order of the writes around it", () => {
  const writes = [LEFT, { ...done("b", 11), answered: 12 }];
  expect(check(writes, ["b", "a"], ["write without a session", 2])).not.toThrow();
  for (const moment of [0, 13])
    expect(check(writes, ["b", "a"], ["write without a session", moment])).toThrow('needs "write without a session"');
});
