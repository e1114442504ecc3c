import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { FIRST_INTERNAL_OPCODE, Opcode } from "./opcodes.ts";

test("every internal command has an opcode of its own, above those of clients' commands", () => {
  const opcodes = Object.values(Opcode);
  expect(opcodes.filter((opcode, at) => opcodes.indexOf(opcode) !== at)).toEqual([]);
  expect(opcodes.filter((opcode) => opcode < FIRST_INTERNAL_OPCODE || opcode > 0xffff)).toEqual([]);
});

test("the opcodes of released levels never change", () => {
  const released = readFileSync(new URL("golden/opcodes.txt", import.meta.url), "utf8")
    .trimEnd()
    .split("\n");
  const current = Object.entries(Opcode).map(([name, opcode]) => `0x${opcode.toString(16)} ${name}`);
  expect(released.filter((line) => !current.includes(line))).toEqual([]);
});
