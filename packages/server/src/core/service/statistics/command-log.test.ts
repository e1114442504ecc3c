import fc from "fast-check";
import { expect, test } from "vitest";
import { utf8, utf8Bytes } from "../../base/index.ts";
import { CommandLog } from "./command-log.ts";

const CLIENT = { address: "127.0.0.1:5000", name: "app" };

test("the log keeps the newest commands, however its length changes", () => {
  const step = fc.record({
    action: fc.constantFrom("add", "add", "add", "trim"),
    lengthMax: fc.constantFrom(0, 2, 3, 3, 5),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      const log = new CommandLog();
      let expected: number[] = [];
      let nextId = 0;
      for (const { action, lengthMax } of steps) {
        if (action === "trim") log.trim(lengthMax);
        else {
          log.add([utf8Bytes(`command ${nextId}`)], 1, CLIENT, 1, lengthMax);
          expected.unshift(nextId++);
        }
        expected = expected.slice(0, lengthMax);
        expect(log.latest(10).map(({ id, args }) => [id, args.map(utf8)])).toEqual(
          expected.map((id) => [id, [`command ${id}`]]),
        );
      }
    }),
  );
});

test("a command that has been read stays intact when its entry is reused", () => {
  const log = new CommandLog();
  log.add([utf8Bytes("set"), utf8Bytes("x".repeat(130))], 7, CLIENT, 9, 1);
  const [first] = log.latest(1);
  log.add([utf8Bytes("get"), utf8Bytes("y".repeat(130))], 8, CLIENT, 10, 1);
  expect({ ...first, args: first?.args.map(utf8) }).toEqual({
    id: 0,
    atSeconds: 9,
    value: 7,
    args: ["set", `${"x".repeat(128)}... (2 more bytes)`],
    address: "127.0.0.1:5000",
    name: "app",
  });
});
