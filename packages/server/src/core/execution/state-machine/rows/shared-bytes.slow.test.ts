import fc from "fast-check";
import { expect, test } from "vitest";
import { scaled } from "../../../base/testing/scale.ts";
import { Entries, Replica } from "../testing/replica.ts";

const KEYS = ["a", "b"];

/** Strings as they would be if each change made a copy. */
class Model {
  readonly values: Map<string, string> = new Map();

  get(key: string): string {
    const value = this.values.get(key);
    return value === undefined ? "(nil)" : `"${value}"`;
  }

  /** What the command answers. */
  run(line: string): string {
    const [name, key, ...rest] = line.split(" ") as [string, string, ...string[]];
    const text = this.values.get(key) ?? "";
    const put = (value: string): string => {
      this.values.set(key, value);
      return String(value.length);
    };
    const overwrite = (at: number, part: string): string =>
      put(text.slice(0, at).padEnd(at, "\0") + part + text.slice(at + part.length));
    switch (name) {
      case "append":
        return put(text + rest[0]);
      case "setrange":
        return overwrite(Number(rest[0]), rest[1] as string);
      case "bitfield": {
        const at = Number(rest[2]) / 8;
        overwrite(at, String.fromCharCode(Number(rest[3])));
        return `[${text.charCodeAt(at) || 0}]`;
      }
      case "getrange":
        return `"${text.slice(0, Number(rest[1]) + 1)}"`;
      case "copy":
        if (!this.values.has(key)) return "0";
        this.values.set(rest[0] as string, text);
        return "1";
      default:
        return this.get(key);
    }
  }
}

/** From 8 KiB on, a value has a buffer of its own. From 64 KiB on, APPEND leaves spare capacity after it. */
const lsn = fc.constantFrom(0, 1_000, 66_000, 70_001, 90_000);
const part = fc.constantFrom("x", "yz", "w".repeat(1_100), "v".repeat(9_000), "u".repeat(66_000));
const key = fc.constantFrom(...KEYS);
const command: fc.Arbitrary<string> = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(key, part).map(([k, bytes]) => `append ${k} ${bytes}`) },
  { weight: 4, arbitrary: fc.tuple(key, lsn, part).map(([k, at, bytes]) => `setrange ${k} ${at} ${bytes}`) },
  { weight: 2, arbitrary: fc.tuple(key, lsn).map(([k, at]) => `bitfield ${k} set u8 ${at * 8} 113`) },
  { weight: 2, arbitrary: fc.constantFrom("copy a b replace", "copy b a replace") },
  { weight: 2, arbitrary: key.map((k) => `get ${k}`) },
  { weight: 2, arbitrary: fc.tuple(key, lsn).map(([k, to]) => `getrange ${k} 0 ${to}`) },
);
const EVENTS = ["nothing", "read", "flush", "crash", "flush and crash"] as const;

test("a reference to a large value stays intact when the value is appended to or overwritten", () => {
  const lines = fc.array(fc.tuple(fc.boolean(), fc.array(command, { minLength: 1, maxLength: 10 })), { maxLength: 6 });
  const events = fc.array(fc.constantFrom(...EVENTS), { minLength: 1, maxLength: 12 });
  fc.assert(
    fc.property(lines, events, fc.boolean(), (written, happens, isCold) => {
      const log = new Entries().raise();
      const model = new Model();
      const expected = ["OK"];
      for (const [isExec, commands] of written) {
        log.add(...(isExec ? [`exec ${commands.join(" ; ")}`] : commands));
        const replies = commands.map((each) => model.run(each));
        expected.push(...(isExec ? [`[${replies.join(" ")}]`] : replies));
      }
      const replica = new Replica(isCold ? 0 : 1 << 30);
      let places = 0;
      replica.apply(log, () => {
        const event = happens[places % happens.length] as (typeof EVENTS)[number];
        places += 1;
        if (event === "read") for (const each of KEYS) replica.read(`get ${each}`);
        if (event.startsWith("flush")) replica.flush();
        if (!event.endsWith("crash") || places > 60) return false;
        replica.crash();
        return true;
      });
      // A failing `toEqual` would print these long texts.
      const isAsExpected = (said: string, at: number): boolean => said === expected[at];
      expect([...replica.replies.values()].every(isAsExpected)).toBe(true);
      for (const each of KEYS) expect(replica.read(`get ${each}`) === model.get(each)).toBe(true);
      replica.expectRepliesToStay();
    }),
    { numRuns: scaled(12) },
  );
});
