import { groupId } from "sherd/core/base";
import { expect, test } from "vitest";
import { ReadRounds } from "./read-rounds.ts";

const group = groupId(1);

test("a read may be served once any round that started after it is confirmed", () => {
  const rounds = new ReadRounds();
  const read = (): (() => void) => {
    const came = rounds.came();
    return () => rounds.answered([group], came, "get at n1");
  };
  const first = read();
  expect(first).toThrow("get at n1 was answered");
  rounds.began(group, "n2 1");
  const second = read();
  expect(first).toThrow();
  rounds.confirmed(group, "n2 1");
  expect(first).not.toThrow();
  expect(second).toThrow("no round that started after it was confirmed");
  rounds.began(group, "n1 1");
  rounds.began(groupId(2), "n1 2");
  rounds.confirmed(groupId(2), "n1 2");
  expect(second).toThrow();
  rounds.confirmed(group, "n1 1");
  expect(second).not.toThrow();
  expect(() => rounds.confirmed(group, "n1 3")).toThrow("it was never started");
});
