import { expect, test } from "vitest";
import { Random, Violation } from "../world/index.ts";
import type { Outcome } from "./history.ts";
import { checkSerializable, type ListStep, type ListTransaction } from "./serializability.ts";

/** `steps` is like "x+1 y=2,3 z=": append 1 to x, read [2, 3] from y, and read an empty z. */
function transaction(steps: string, began = 0, ended = 100, outcome: Outcome = "done"): ListTransaction {
  const parsed = steps.split(" ").map((step): ListStep => {
    const [key, rest] = [step[0] as string, step.slice(2)];
    return step[1] === "+" ? { key, append: Number(rest) } : { key, read: rest.split(",").filter(Boolean).map(Number) };
  });
  return { name: steps, steps: parsed, behind: [], began, ended, outcome };
}

const concurrent = (...all: string[]): ListTransaction[] => all.map((steps) => transaction(steps));

test.each<[string, ListTransaction[]]>([
  ["concurrent transactions in any order", concurrent("x=1,2 y=3", "x+2 y+3", "x+1 x=1 y=")],
  ["an unknown outcome without effect", [transaction("x+1 y+2", 0, 1, "unknown"), transaction("x= y=", 2, 3)]],
  [
    "an unknown outcome that takes effect late",
    [transaction("x+1", 0, 1, "unknown"), transaction("x=", 2, 3), transaction("x=1", 4, 5)],
  ],
])("accepts %s", (_, history) => checkSerializable(history));

const pipelinedFirst = transaction("x+1");

test.each<[string, ListTransaction[], RegExp]>([
  ["a write cycle", concurrent("x+1 y+2", "x+3 y+4", "x=1,3 y=4,2"), /appended to . before/],
  ["a read of an intermediate state", concurrent("x+1 x+2", "x=1", "x=1,2"), /cycle/],
  ["circular information flow", concurrent("x+1 y=2", "y+2 x=1"), /was read by/],
  ["a fractured read", concurrent("x+1 y+2", "x=1 y="), /read y without/],
  ["write skew", concurrent("x= y+1", "y= x+2"), /cycle/],
  ["a long fork", concurrent("x+1", "y+2", "x=1 y=", "x= y=2"), /cycle/],
  ["a stale read", [transaction("x+1", 0, 1), transaction("x=", 2, 3)], /ended before the start/],
  [
    "a causal reverse",
    [transaction("x+1", 0, 1), transaction("y+2", 2, 3), transaction("x= y=2")],
    /ended before the start/,
  ],
  ["half of an unknown transaction", [transaction("x+1 y+2", 0, 1, "unknown"), transaction("x=1 y=")], /cycle/],
  ["a reordered pipeline", [pipelinedFirst, { ...transaction("x="), behind: [pipelinedFirst] }], /pipelined/],
  ["the effect of a rejected transaction", [transaction("x+1", 0, 1, "refused"), transaction("x=1")], /rejected/],
  ["a duplicate", concurrent("x+1", "x=1,1"), /twice/],
  ["an element in the wrong list", concurrent("x+1", "y=1"), /nobody has appended/],
  ["reads that disagree", concurrent("x+1", "x+2", "x=1", "x=2"), /disagree/],
  ["a read that misses its own append", concurrent("x+1 x="), /out of order/],
  [
    "a wrong length",
    [{ ...transaction("x+1"), steps: [{ key: "x", append: 1, length: 2 }] }, transaction("x=1")],
    /wrong length/,
  ],
])("rejects %s", (_, history, message) => {
  expect(() => checkSerializable(history)).toThrow(message);
});

type Lists = Readonly<Record<string, readonly number[]>>;

/** Returns the lists after the transaction, or undefined if its reads do not fit. */
function after(before: Lists, { steps }: ListTransaction): Lists | undefined {
  const lists = { ...before };
  for (const step of steps) {
    const list = lists[step.key] ?? [];
    if ("append" in step) lists[step.key] = [...list, step.append];
    else if (step.read !== undefined && step.read.join() !== list.join()) return undefined;
  }
  return lists;
}

/** Tries all orders. `left` are the transactions that have not been placed. */
function hasValidOrder(left: readonly ListTransaction[], lists: Lists = {}): boolean {
  const acknowledged = left.filter(({ outcome }) => outcome === "done");
  if (acknowledged.length === 0) return true;
  return left.some((next) => {
    if (next.outcome === "refused") return false;
    if (acknowledged.some((other) => other.ended < next.began || next.behind.includes(other))) return false;
    const changed = after(lists, next);
    return changed !== undefined && hasValidOrder(left.toSpliced(left.indexOf(next), 1), changed);
  });
}

/** Runs transactions one after another, but lets some read old states, and gives them times near their turn. */
function randomHistory(random: Random): ListTransaction[] {
  const states: Lists[] = [{}];
  const history: ListTransaction[] = [];
  let elements = 0;
  for (let turn = 0; turn < 6; turn += 1) {
    const outcome = random.pick<Outcome>(["done", "done", "done", "done", "unknown", "refused"]);
    const lists = { ...states.at(-1) };
    const steps = Array.from({ length: 1 + random.below(3) }, (): ListStep => {
      const key = random.pick(["x", "y"]);
      const seen = (random.chance(0.15) ? random.pick(states) : lists)[key] ?? [];
      if (random.chance(0.5)) return { key, read: outcome === "done" || random.chance(0.3) ? seen : undefined };
      elements += 1;
      lists[key] = [...(lists[key] ?? []), elements];
      return { key, append: elements };
    });
    if (random.chance({ done: 0.97, unknown: 0.5, refused: 0.05, open: 0 }[outcome])) states.push(lists);
    const began = turn - random.between(-1.5, 4);
    const behind = history.filter(() => random.chance(0.1));
    history.push({ name: `t${turn}`, steps, behind, began, ended: began + random.between(1, 6), outcome });
  }
  return history;
}

test("agrees with a search of all orders on random histories", () => {
  const random = new Random(1n);
  const verdicts = { valid: 0, invalid: 0 };
  for (let round = 0; round < 3_000; round += 1) {
    const history = randomHistory(random);
    let verdict: keyof typeof verdicts = "valid";
    try {
      checkSerializable(history);
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      verdict = "invalid";
    }
    expect(verdict, `round ${round}`).toBe(hasValidOrder(history) ? "valid" : "invalid");
    verdicts[verdict] += 1;
  }
  expect(Math.min(verdicts.valid, verdicts.invalid)).toBeGreaterThan(500);
});
