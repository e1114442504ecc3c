import type { Slot } from "../../../base/index.ts";
import { type CommandSpec, keysOf, lastKeyIndex, level1 } from "../../commands/index.ts";
import { EntryDecoder } from "../entry.ts";
import { operationTraits } from "../internal-commands.ts";
import { decodeLevel } from "../level-state.ts";
import { NO_LIMITS } from "../limits/command-limits.ts";
import { Opcode } from "../opcodes.ts";
import type { RowContext } from "../rows/row-context.ts";

/** Checks an entry of level 1 before its first command runs. */
export class Level1Check {
  readonly #context: RowContext;
  readonly #lookahead: EntryDecoder = new EntryDecoder();
  /** The positions of the commands that are refused because their values are too large together. */
  readonly #refused: number[] = [];

  constructor(context: RowContext) {
    this.#context = context;
  }

  /**
   * Looks up the rows of all commands, so that `context.missingRows` lists those that are not in memory.
   *
   * It also throws for anything in the entry that cannot be decoded, and `location` names the entry in that error.
   * Level 1 stores no position within an entry, so an entry must not begin unless it can be completed.
   */
  scanEntry(data: Uint8Array, location: string, specOf: (opcode: number) => CommandSpec): void {
    const lookahead = this.#lookahead;
    const context = this.#context;
    this.#refused.length = 0;
    context.begin(NO_LIMITS);
    lookahead.open(data, location);
    for (let position = 0; lookahead.next(); position += 1) {
      const { opcode, slot, args } = lookahead.command;
      if (opcode === Opcode.expireKey) context.metadata(slot, args[0] as Uint8Array);
      else if (opcode === Opcode.level) decodeLevel(args[0], location);
      if (operationTraits(opcode) !== undefined) continue;
      if (!lookUpRows(context, specOf(opcode), slot, args)) this.#refused.push(position);
    }
  }

  /** Whether the command at this position of the last checked entry is refused. */
  refuses(position: number): boolean {
    return this.#refused.length > 0 && this.#refused.includes(position);
  }
}

/**
 * Looks up the rows that one command needs. Returns false if the command must be refused because its values are too
 * large together. At level 1 that is decided by the state before the entry.
 */
function lookUpRows(context: RowContext, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): boolean {
  if (level1.needsSeveralValues(spec)) return lookUpSeveralValues(context, spec, slot, args);
  const { keys } = spec;
  if (keys.first === 0) return true;
  const values = level1.valuePositions(spec, args);
  const lastValue = values.first === 0 ? -1 : lastKeyIndex(values, args.length);
  for (let at = keys.first - 1, last = lastKeyIndex(keys, args.length); at <= last; at += keys.step) {
    const key = args[at] as Uint8Array;
    if (at < values.first - 1 || at > lastValue) context.metadata(slot, key);
    else context.get(slot, key);
  }
  return true;
}

function lookUpSeveralValues(context: RowContext, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): boolean {
  let hasAllMetadata = true;
  for (const key of keysOf(spec, args)) if (context.metadata(slot, key) === undefined) hasAllMetadata = false;
  if (!hasAllMetadata) return true;
  const values = level1.valuesOf(spec, args);
  if (level1.exceedsValues(context, slot, values) === true) return false;
  for (const key of values) context.get(slot, key);
  return true;
}
