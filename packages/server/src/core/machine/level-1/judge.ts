import type { Slot } from "../../base/index.ts";
import {
  type CommandSpec,
  exceedsValues,
  keysOf,
  lastKey,
  needsSeveralValues,
  valuePositions,
  valuesOf,
} from "../../command/index.ts";
import { EntryDecoder } from "../entry.ts";
import { operationTraits } from "../internal-commands.ts";
import { decodeLevel } from "../level-state.ts";
import { Opcode } from "../opcodes.ts";
import { NO_LIMITS, type RowContext } from "../row-context.ts";

/** Looks at an entry of level 1 before its first command runs. */
export class FirstLevelJudge {
  readonly #context: RowContext;
  readonly #scout: EntryDecoder = new EntryDecoder();
  /** Positions of commands that are not run, because they need too many values. */
  readonly #refused: number[] = [];

  constructor(context: RowContext) {
    this.#context = context;
  }

  /**
   * `context.missing` then names the rows of the entry that are not in memory. What cannot be followed is found here, too: nodes of that
   * level know no place within an entry, so they begin none that they cannot end. `where`: for the error then.
   */
  look(data: Uint8Array, where: string, specOf: (opcode: number) => CommandSpec): void {
    const scout = this.#scout;
    const context = this.#context;
    this.#refused.length = 0;
    context.begin(NO_LIMITS);
    scout.open(data, where);
    for (let position = 0; scout.next(); position += 1) {
      const { opcode, slot, args } = scout.command;
      if (opcode === Opcode.expireKey) context.head(slot, args[0] as Uint8Array);
      else if (opcode === Opcode.level) decodeLevel(args[0], where);
      if (operationTraits(opcode) !== undefined) continue;
      if (!lookForRows(context, specOf(opcode), slot, args)) this.#refused.push(position);
    }
  }

  /** Of the entry that it looked at last. */
  refuses(position: number): boolean {
    return this.#refused.length > 0 && this.#refused.includes(position);
  }
}

/**
 * Looks for the rows that a command of level 1 needs; `context.missing` names those that are not in memory. At that level all rows
 * of an entry are in memory before its first command runs, and by that state it is decided which commands need too many
 * values. False: this one does, and is not run.
 */
function lookForRows(context: RowContext, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): boolean {
  if (needsSeveralValues(spec)) return lookForSeveral(context, spec, slot, args);
  const { keys } = spec;
  if (keys.first === 0) return true;
  const values = valuePositions(spec, args);
  const lastValue = values.first === 0 ? -1 : lastKey(values, args.length);
  for (let at = keys.first - 1, last = lastKey(keys, args.length); at <= last; at += keys.step) {
    const key = args[at] as Uint8Array;
    if (at < values.first - 1 || at > lastValue) context.head(slot, key);
    else context.get(slot, key);
  }
  return true;
}

function lookForSeveral(context: RowContext, spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): boolean {
  let known = true;
  for (const key of keysOf(spec, args)) if (context.head(slot, key) === undefined) known = false;
  if (!known) return true;
  const values = valuesOf(spec, args);
  if (exceedsValues(context, slot, values) === true) return false;
  for (const key of values) context.get(slot, key);
  return true;
}
