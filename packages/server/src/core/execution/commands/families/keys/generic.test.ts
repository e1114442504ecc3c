import { expect, test } from "vitest";
import { ABORTED } from "../../index.ts";
import { Rows } from "../../testing/rows.ts";
import { ROW_OVERHEAD_BYTES } from "../../value-types/stored-type.ts";

test("DEL and UNLINK remove, EXISTS and TOUCH count", () => {
  const rows = new Rows();
  for (const remove of ["del", "unlink"]) {
    rows.ask("set a 1");
    rows.ask("set b 1");
    for (const count of ["exists", "touch"]) expect(rows.ask(`${count} a b a c`)).toBe("3");
    expect(rows.ask(`${remove} a a c`)).toBe("1");
    expect(rows.ask("exists a b")).toBe("1");
  }
});

test("all of these commands treat an expired key as missing", () => {
  const rows = new Rows();
  rows.ask("set a 1");
  rows.ask("pexpire a 5");
  rows.nowMs = 5;
  expect(rows.ask("exists a")).toBe("0");
  expect(rows.ask("type a")).toBe("none");
  expect(rows.ask("rename a b")).toBe("(error) ERR no such key");
  expect(rows.ask("copy a b")).toBe("0");
  rows.ask("set b 1");
  expect(rows.ask("renamenx b a")).toBe("1");
  expect(rows.ask("ttl a")).toBe("-1");
  expect(rows.ask("del b")).toBe("0");
});

test("RENAME moves the value and its TTL, and overwrites the target", () => {
  const rows = new Rows();
  rows.ask("set a 1");
  rows.ask("pexpire a 100");
  rows.ask("set b 2");
  expect(rows.ask("renamenx a b")).toBe("0");
  expect(rows.ask("rename a b")).toBe("OK");
  expect(rows.ask("get b")).toBe('"1"');
  expect(rows.ask("pttl b")).toBe("100");
  expect(rows.ask("exists a")).toBe("0");
  expect(rows.ask("rename b b")).toBe("OK");
  expect(rows.ask("renamenx b b")).toBe("0");
  expect(rows.ask("rename a b")).toBe("(error) ERR no such key");
});

test("COPY copies the value and its TTL, and overwrites only with REPLACE", () => {
  const rows = new Rows();
  rows.ask("set a 1");
  rows.ask("pexpire a 100");
  expect(rows.ask("copy a b")).toBe("1");
  expect(rows.ask("copy a b")).toBe("0");
  expect(rows.ask("copy a b REPLACE DB 0")).toBe("1");
  expect(rows.ask("pttl b")).toBe("100");
  expect(rows.ask("copy none b replace")).toBe("0");
  expect(rows.ask("copy a a")).toBe("(error) ERR source and destination objects are the same");
  expect(rows.ask("copy a b db 16")).toBe("(error) ERR DB index is out of range");
  expect(rows.ask("copy a a db 1")).toBe("1");
  expect(rows.ask("copy a a db 1")).toBe("0");
  expect(rows.ask("copy a a db 1 replace")).toBe("1");
  expect(rows.ask("copy a b db x")).toBe("(error) ERR value is not an integer or out of range");
  expect(rows.ask("copy a b db")).toBe("(error) ERR syntax error");
});

test("TYPE, OBJECT and MEMORY describe how a key is stored", () => {
  const rows = new Rows();
  rows.ask("set n -12");
  rows.ask("set s text");
  rows.ask(`set long ${"x".repeat(45)}`);
  expect(rows.ask("type n")).toBe("string");
  expect(rows.ask("type none")).toBe("none");
  expect(rows.ask("object encoding n")).toBe('"int"');
  expect(rows.ask("object encoding s")).toBe('"embstr"');
  expect(rows.ask("OBJECT ENCODING long")).toBe('"raw"');
  expect(rows.ask("object encoding none")).toBe("(nil)");
  expect(rows.ask("object refcount s")).toBe("1");
  expect(rows.ask("object freq s")).toBe("5");
  rows.uses.set("s", 100_000);
  expect(rows.ask("object freq s")).toBe("146");
  rows.uses.set("s", 2 ** 32 - 1);
  expect(rows.ask("object freq s")).toBe("255");
  expect(rows.ask("object freq none")).toBe("(nil)");
  expect(rows.ask("object encoding")).toBe("(error) ERR wrong number of arguments for 'object|encoding' command");
  const bytes = "s".length + "text".length + ROW_OVERHEAD_BYTES;
  expect(rows.ask("memory usage s")).toBe(String(bytes));
  expect(rows.ask("memory usage s samples 0")).toBe(String(bytes));
  expect(rows.ask("memory usage s samples -1")).toBe("(error) ERR syntax error");
  expect(rows.ask("memory usage none")).toBe("(nil)");
});

test("MEMORY USAGE counts the pages of a value, all or by samples", () => {
  const rows = new Rows();
  const members = Array.from({ length: 5_000 }, (_, at) => `member-${at} ${"v".repeat(at % 50)}`);
  rows.ask(`hset h ${members.join(" ")}`);
  rows.run("hset", "h", "long", "x".repeat(100_000));
  let bytes = 0;
  for (const page of rows.pages.pages.values()) bytes += page.length;
  const usage = (...more: string[]): number => Number(rows.ask(["memory usage h", ...more].join(" ")));
  const all = usage("samples", "0");
  expect(all).toBeGreaterThan(bytes);
  expect(all).toBeLessThan(bytes * 1.2);
  expect(usage("samples", "1000")).toBeGreaterThan(bytes * 0.7);
  expect(usage("samples", "1000")).toBeLessThan(bytes * 1.5);
  expect(usage()).toBeGreaterThan(100_000);
  rows.ask("rpush l a b");
  expect(rows.ask("memory usage l samples 0")).toBe(rows.ask("memory usage l"));
});

test("no command has an effect before all its rows are in memory", () => {
  for (const line of [
    "del a gone",
    "unlink gone a",
    "rename a gone",
    "renamenx gone a",
    "copy a gone",
    "touch a gone",
  ]) {
    const rows = new Rows();
    rows.ask("set a 1");
    rows.absent.add("gone");
    const [name, ...args] = line.split(" ");
    expect(rows.run(name as string, ...args), line).toBe(ABORTED);
    expect([...rows.rows.keys()]).toEqual(["a"]);
  }
});
