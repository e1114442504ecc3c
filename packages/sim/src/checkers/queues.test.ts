import { expect, test } from "vitest";
import { checkQueue, checkServingOrder, type QueueHistory, type Take } from "./queues.ts";

const pop = (...elements: string[]): Take => ({ most: 1, moves: false, elements });
const move = (...elements: string[]): Take => ({ most: 1, moves: true, elements });
const unknown = (take: Take): Take => ({ ...take, elements: undefined });

const check = (history: Partial<QueueHistory>): void =>
  checkQueue({
    key: "queue",
    pushes: [
      { elements: ["a", "b"], outcome: "done" },
      { elements: ["maybe"], outcome: "unknown" },
      { elements: ["never"], outcome: "refused" },
    ],
    takes: [],
    left: [],
    target: [],
    ...history,
  });

test.each<Partial<QueueHistory>>([
  { takes: [pop("a"), pop()], left: ["b"] },
  { takes: [pop("maybe"), move("a")], left: ["b"], target: ["a"] },
  { takes: [pop("a"), unknown(pop())] },
  { takes: [pop("a"), unknown(move())], target: ["b"] },
])("every element is accounted for in %j", (history) => {
  expect(() => check(history)).not.toThrow();
});

test.each<[string, Partial<QueueHistory>]>([
  ["b lost", { takes: [pop("a"), pop()] }],
  ["a b lost", { takes: [unknown(pop())] }],
  ["b lost", { takes: [pop("a"), unknown(move())] }],
  ["a is in two places", { takes: [pop("a"), pop("a")], left: ["b"] }],
  ["a is in two places", { takes: [pop("a")], left: ["a", "b"] }],
  ["a is in two places", { takes: [move("a"), unknown(move())], left: ["b"], target: ["a", "a"] }],
  ["never was never pushed", { left: ["a", "b", "never"] }],
  ["a was moved, but is not in the target", { takes: [move("a")], left: ["b"] }],
  ["a moved, but no client was told", { left: ["b"], target: ["a"] }],
])("%s in %j", (detail, history) => {
  expect(() => check(history)).toThrow(detail);
});

test("the client that has waited longest gets the first element", () => {
  const serve = (...elements: string[]): void =>
    checkServingOrder(
      [["rpush", "queue", "a", "b"]],
      elements.map((element) => ({ command: ["blpop", "queue", "0"], reply: ["queue", element] })),
    );
  expect(() => serve("a", "b")).not.toThrow();
  expect(() => serve("b", "a")).toThrow("waited longest");
});
