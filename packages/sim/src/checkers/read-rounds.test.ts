import { groupId } from "sherd/core/base";
import { expect, test } from "vitest";
import { ReadRounds } from "./read-rounds.ts";

const group = groupId(1);

test("a read may be served once any round that started after it is confirmed", () => {
  const rounds = new ReadRounds(() => 0);
  const read = (): (() => void) => {
    const came = rounds.came();
    return () => rounds.answered([group], came, "get", "n1");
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

test("a stated term confirms the earlier reads of its node, and a lease those within its length", () => {
  let nowMs = 0;
  const rounds = new ReadRounds(() => nowMs);
  const read = (node: string): (() => void) => {
    const came = rounds.came();
    return () => rounds.answered([group], came, "get", node);
  };
  const [here, there] = [read("n1"), read("n2")];
  rounds.statedTerm(group, "n1");
  expect(here).not.toThrow();
  expect(there).toThrow();
  expect(read("n1")).toThrow();
  rounds.began(group, "n2 1");
  nowMs = 40;
  rounds.confirmed(group, "n2 1");
  expect(read("n2")).toThrow();
  rounds.allowsLeases(group);
  expect(read("n2")).not.toThrow();
  nowMs = 48;
  expect(read("n2")).toThrow();
});
