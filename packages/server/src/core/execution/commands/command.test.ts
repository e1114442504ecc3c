import fc from "fast-check";
import { expect, test } from "vitest";
import {
  KEY_BYTES_MAX,
  LEVEL_2_REPLY_BYTES_MAX,
  LEVEL_NEWEST,
  latin1,
  latin1Bytes,
  STRING_BYTES_MAX,
  slot,
} from "../../base/index.ts";
import type { Row } from "../../storage/store/index.ts";
import { testScripts } from "../scripting/testing/scripts.ts";
import { allCommands, commandByName, findCommand, findSubcommand, isWrite, validateCommand } from "./index.ts";
import { runHandler } from "./machinery/runtime/abort.ts";
import { MapPages } from "./testing/map-pages.ts";
import { ABORTED, type CommandContext, type CommandSpec, type Handler, NIL, OK, ONE, ZERO } from "./types.ts";

const bytes = latin1Bytes;
const spec = (name: string): CommandSpec => {
  const found = commandByName(bytes(name));
  if (found === undefined) throw new Error(`no ${name}`);
  return found;
};

test("command names are found inside a larger buffer, ignoring case, and nothing else is found", () => {
  for (const one of allCommands) {
    const buffer = bytes(`xx${one.name.toUpperCase()}yy`);
    expect(findCommand(buffer, 2, buffer.length - 2)).toBe(one);
  }
  expect(findSubcommand(spec("cluster"), bytes("Slots"))?.name).toBe("cluster|slots");
  expect(findSubcommand(spec("get"), bytes("slots"))).toBeUndefined();
  const names = new Set(allCommands.map((one) => one.name));
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 70 }), (name) => {
      expect(commandByName(name) !== undefined).toBe(names.has(latin1(name).replace(/[A-Z]/g, (c) => c.toLowerCase())));
    }),
  );
});

test("validation checks the arity, the key lengths and the slot", () => {
  expect(validateCommand(spec("get"), [bytes("foo")])).toBe(12182);
  expect(validateCommand(spec("del"), [bytes("{foo}a"), bytes("{foo}b")])).toBe(12182);
  const text = (name: string, ...args: Uint8Array[]): unknown =>
    (validateCommand(spec(name), args) as { text: string }).text;
  expect(text("get")).toBe("wrong number of arguments for 'get' command");
  expect(text("set", bytes("k"))).toBe("wrong number of arguments for 'set' command");
  expect(text("exists", bytes("k"), new Uint8Array(KEY_BYTES_MAX + 1))).toBe(
    "key is 16385 bytes long; at most 16384 are allowed",
  );
  expect(validateCommand(spec("get"), [new Uint8Array(KEY_BYTES_MAX)])).toBeTypeOf("number");
  expect(text("set", bytes("k"), new Uint8Array(STRING_BYTES_MAX + 1))).toMatch(/ is 536870913 bytes long/);
  expect(text("set", bytes("k"), bytes("v"), bytes("NY"))).toBe("syntax error");
  expect(text("del", bytes("foo"), bytes("bar"))).toMatch(/^Keys in request don't hash to the same slot/);
  expect(validateCommand(spec("get"), [new Uint8Array(0)])).toBe(0);
});

test("exactly the shard commands with the write flag are writes", () => {
  for (const one of allCommands) expect(isWrite(one), one.name).toBe(one.opcode !== 0 && one.flags.includes("write"));
});

class Rows implements CommandContext {
  readonly missCount = 0;
  readonly nowMs = 0;
  readonly version = 7;
  readonly level = LEVEL_NEWEST;
  slotIn: CommandContext["slotIn"] = (_database, at) => at;
  readonly lastSwapOf = (): number => 0;
  readonly latin1 = latin1;
  readonly workLeft = 0;
  readonly replyBytesMax: number = LEVEL_2_REPLY_BYTES_MAX;
  readonly scripts = testScripts().scripts;
  readonly rows: Map<string, Row> = new Map();
  readonly absent: Set<string> = new Set();

  get(_slot: number, key: Uint8Array): Row | null | undefined {
    return this.absent.has(latin1(key)) ? undefined : (this.rows.get(latin1(key)) ?? null);
  }
  metadata(_slot: number, key: Uint8Array): Row | null | undefined {
    return this.get(_slot, key);
  }
  put(_slot: number, key: Uint8Array, row: Row): void {
    this.rows.set(latin1(key), row);
  }
  exists(_slot: number, key: Uint8Array): boolean | undefined {
    const row = this.get(_slot, key);
    return row === undefined ? undefined : row !== null;
  }
  delete(_slot: number, key: Uint8Array): boolean {
    return this.rows.delete(latin1(key));
  }
  lengthOf(_slot: number, key: Uint8Array): number | undefined {
    const row = this.get(_slot, key);
    return row === undefined ? undefined : (row?.payload.length ?? 0);
  }
  change(): void {
    throw new Error("no command of these tests moves a row");
  }
  readonly pages = new MapPages();
  accessCountOf(): number {
    return 0;
  }
  expiryCutoffMs(): number {
    return this.nowMs;
  }

  isUnexpired(): boolean {
    return true;
  }
  keyPage(): undefined {
    return undefined;
  }

  keysOf(): undefined {
    return undefined;
  }
  keyCount(): undefined {
    return undefined;
  }
  charge(): boolean {
    return true;
  }
  run(name: string, ...args: string[]): unknown {
    return runHandler(spec(name).run as Handler, this, slot(0), args.map(bytes));
  }
}

test("GET, SET, DEL, EXISTS", () => {
  const rows = new Rows();
  expect(rows.run("get", "a")).toBe(NIL);
  expect(rows.run("set", "a", "1")).toBe(OK);
  expect(rows.run("get", "a")).toEqual({ type: "bulk", bytes: bytes("1") });
  expect(rows.run("set", "b", "")).toBe(OK);
  expect(rows.run("get", "b")).toEqual({ type: "bulk", bytes: bytes("") });
  expect(rows.run("exists", "a", "b", "a", "c")).toEqual({ type: "integer", value: 3 });
  expect(rows.run("exists", "c")).toBe(ZERO);
  expect(rows.run("del", "a", "a", "c")).toBe(ONE);
  expect(rows.run("del", "a", "c")).toBe(ZERO);
});

test("a command that misses a row has no effect", () => {
  for (const [name, ...args] of [
    ["get", "gone"],
    ["set", "gone", "1"],
    ["del", "a", "gone"],
    ["exists", "a", "gone"],
  ]) {
    const rows = new Rows();
    rows.run("set", "a", "1");
    rows.absent.add("gone");
    expect(rows.run(name as string, ...args), name).toBe(ABORTED);
    expect([...rows.rows.keys()]).toEqual(["a"]);
  }
});
