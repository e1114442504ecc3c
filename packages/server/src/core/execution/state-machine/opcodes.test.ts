import { expect, test } from "vitest";
import { FIRST_INTERNAL_OPCODE, Opcode } from "./opcodes.ts";

test("every internal command has an opcode of its own, above those of clients' commands", () => {
  const opcodes = Object.values(Opcode);
  expect(opcodes.filter((opcode, at) => opcodes.indexOf(opcode) !== at)).toEqual([]);
  expect(opcodes.filter((opcode) => opcode < FIRST_INTERNAL_OPCODE || opcode > 0xffff)).toEqual([]);
});
