import { expect, test } from "vitest";
import { Keyspace, type Request } from "./model/index.ts";
import { PossibleStates } from "./possible-states.ts";

const request = (line: string): Request => [line.split(" ")];
const READ = request("lrange k 0 -1");
const BROKEN = /behave as in Redis/;

function afterUnknown(...lines: string[]): PossibleStates {
  const states = new PossibleStates("client", new Keyspace(0));
  states.answered(request("rpush k a"), 1);
  for (const line of lines) states.unknown(request(line));
  return states;
}

test("a reply that the model does not give is a violation", () => {
  expect(() => afterUnknown().answered(READ, [])).toThrow(BROKEN);
  expect(() => afterUnknown().answered(request("hlen k"), 0)).toThrow(BROKEN);
});

test("an unknown request may take effect late, but only once and for good", () => {
  const late = (): PossibleStates => {
    const states = afterUnknown("rpush k b");
    states.answered(READ, ["a"]);
    states.answered(READ, ["a", "b"]);
    return states;
  };
  expect(late().hasPending).toBe(false);
  expect(() => late().answered(READ, ["a", "b", "b"])).toThrow(BROKEN);
  expect(() => late().answered(READ, ["a"])).toThrow(BROKEN);
});

test.each(["a", "a b", "a c", "a b c", "a c b"])("two unknown pushes may leave %s", (list) => {
  const states = afterUnknown("rpush k b", "rpush k c");
  states.answered(READ, list.split(" "));
  expect(states.some.open("list", "k")).toEqual(list.split(" "));
});

test("an unknown request may take effect before a fence, but not after it", () => {
  const databaseKeys = ["k", "new"].map((key) => ({ key, database: 0 }));
  const states = afterUnknown("rpush k b");
  states.fence(request("rename k new"));
  expect(states.uncertain(databaseKeys)).toEqual([{ key: "new", database: 0 }]);
  states.answered(request("llen new"), 1);
  expect(states.uncertain(databaseKeys)).toEqual([]);
  expect(() => states.answered(request("llen new"), 2)).toThrow(BROKEN);
});

test("members may come in any order, but each once and with its own value", () => {
  const answer = (reply: string): void => {
    const states = new PossibleStates("client", new Keyspace(0));
    states.answered(request("hset h a 1 b 2"), 2);
    states.answered(request("hgetall h"), reply.split(" "));
  };
  expect(() => answer("b 2 a 1")).not.toThrow();
  for (const reply of ["a 2 b 1", "a 1 a 1", "a 1", "a 1 b 2 c 3"]) expect(() => answer(reply)).toThrow(BROKEN);
});
