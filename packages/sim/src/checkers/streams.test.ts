import { expect, test } from "vitest";
import { type Addition, checkStream, StreamHistory, type StreamRead } from "./index.ts";

const added = (value: string, began: number, ended: number, id?: string): Addition => ({
  value,
  began,
  ended,
  id,
  refused: false,
});
const read = (reader: string, began: number, ...entries: readonly string[]): StreamRead => ({
  reader,
  isShared: reader.startsWith("group"),
  began,
  ended: began + 1,
  entries: entries.map((entry) => {
    const [id, value] = entry.split("=") as [string, string];
    return { id, value };
  }),
});

function check(additions: readonly Addition[], ...reads: readonly StreamRead[]): void {
  const history = new StreamHistory();
  history.additions.push(...additions.map((one) => ({ ...one })));
  history.reads.push(...reads);
  checkStream(history);
}

const TWO = [added("a", 1, 2, "5-0"), added("b", 3, 4, "5-1")];

test("accepts valid stream histories", () => {
  check(TWO, read("all", 5, "5-0=a"), read("all", 7, "5-1=b"), read("all", 9));
  check(TWO, read("group 1", 5, "5-0=a"), read("group 2", 7, "5-1=b"), read("group 1", 9));
  // The reply to its XADD was lost, so the entry may exist already or appear later.
  check([...TWO, added("c", 5, 6)], read("all", 7, "5-0=a", "5-1=b"), read("all", 9), read("all", 11, "6-0=c"));
  // A clock has jumped by decades.
  check([added("a", 1, 2, "5-0"), added("b", 3, 4, "4294967303870-0"), added("c", 5, 6, "4294967303870-1")]);
  // Both at the same time: in any order.
  check([added("a", 1, 9, "5-1"), added("b", 2, 8, "5-0")], read("all", 10, "5-0=b", "5-1=a"));
});

test.each<[string, readonly Addition[], readonly StreamRead[]]>([
  ["is behind b, which was added later", [added("a", 1, 2, "5-1"), added("b", 3, 4, "5-0")], []],
  ["has the id of another one", [added("a", 1, 2, "5-0"), added("b", 3, 4, "5-0")], []],
  ["where 5-0 is next", TWO, [read("all", 5, "5-1=b")]],
  ["where undefined is next", TWO, [read("all", 5, "5-0=a", "5-1=b"), read("all", 7, "5-1=b")]],
  ["got nothing, but 5-1 was there", TWO, [read("all", 5, "5-0=a"), read("all", 7)]],
  ["which no client added", TWO, [read("all", 5, "5-0=x")]],
  ["which was refused", [{ ...added("a", 1, 2), refused: true }], [read("all", 5, "5-0=a")]],
  ["before it was added", [added("a", 9, 10)], [read("all", 5, "5-0=a")]],
  ["but it is 5-0", TWO, [read("group 1", 5, "5-2=a")]],
  ["was given to group 1, and then to group 2", TWO, [read("group 1", 5, "5-0=a"), read("group 2", 5, "5-0=a")]],
])("rejects: %s", (what, additions, reads) => {
  expect(() => check(additions, ...reads)).toThrow(what);
});
