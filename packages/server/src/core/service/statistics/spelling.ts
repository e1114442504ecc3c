import { latin1Bytes } from "../../base/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";

/**
 * How a client has spelled a command's name, in a form that needs no allocation. Bit n is set if character n of the
 * spec's name, such as `config|get`, was a capital letter. Characters beyond the last bit have its case.
 */
export type Spelling = number;
export const LOWER_CASE: Spelling = 0;

const LAST_BIT = 31;
const CAPITAL_A = 0x41;
const CAPITAL_Z = 0x5a;

/** Returns the spelling of a known command's name, which is the range [from, end) of `bytes`. */
export function spellingOf(bytes: Uint8Array, from: number, end: number): Spelling {
  let spelling = LOWER_CASE;
  for (let at = from; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= CAPITAL_A && byte <= CAPITAL_Z) spelling |= 1 << (at - from);
  }
  return spelling;
}

/** Extends the spelling of a container command by the name of one of its subcommands. */
export const withSubcommand = (spelling: Spelling, container: CommandSpec, name: Uint8Array): Spelling =>
  spelling | (spellingOf(name, 0, name.length) << (container.name.length + 1));

/** Returns the words that precede a command's arguments. A subcommand with an opcode is among the arguments. */
export function spelledNames({ name, opcode }: Pick<CommandSpec, "name" | "opcode">, spelling: Spelling): Uint8Array[] {
  const spelled = name.replace(/[a-z]/g, (letter, at: number) =>
    (spelling >>> Math.min(at, LAST_BIT)) & 1 ? letter.toUpperCase() : letter,
  );
  return spelled.split("|", opcode === 0 ? 2 : 1).map(latin1Bytes);
}
