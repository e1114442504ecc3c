import type { Input } from "../client/index.ts";
import type { Command } from "../wire/index.ts";
import { BATCH_BYTES_MAX, ROUND_COMMANDS_MAX } from "./batch.ts";

/** A client's transaction that has arrived completely. */
export class WholeTransaction {
  readonly multi: Command;
  readonly commands: readonly Command[];
  readonly exec: Command;

  constructor(multi: Command, commands: readonly Command[], exec: Command) {
    this.multi = multi;
    this.commands = commands;
    this.exec = exec;
  }
}

/** What a round never divides. */
export type Unit = Command | WholeTransaction;

export const isTransaction = (unit: Unit): unit is WholeTransaction => unit instanceof WholeTransaction;

export const commandsOf = (unit: Unit): readonly Command[] => (isTransaction(unit) ? unit.commands : [unit]);

/** A malformed write would fail the whole round. */
export const mayJoinRound = (command: Command): boolean =>
  command.kind === "longWrite"
    ? command.declaredKeys !== undefined
    : command.kind === "write" ||
      command.kind === "lookup" ||
      command.kind === "script" ||
      command.kind === "boundedRead";

/** It needs no shard. Outside a transaction, it is sent after the round. */
export const isKeyless = ({ kind }: Command): boolean => kind === "publish" || kind === "echo";

/** Returns the transaction that the next command opens, if it has arrived and a round can hold it. It takes nothing. */
export function peekTransaction(input: Input): WholeTransaction | undefined {
  const commands: Command[] = [];
  let publishes = false;
  for (let bytes = 0; commands.length <= ROUND_COMMANDS_MAX && bytes <= BATCH_BYTES_MAX; ) {
    const next = input.peek(commands.length + 1);
    if (next?.spec?.name === "exec" && next.args.length === 0 && commands.length > 0)
      return new WholeTransaction(input.peek() as Command, commands, next);
    if (next === undefined || !(mayJoinRound(next) || isKeyless(next))) break;
    if (publishes && next.kind === "script" && next.mayWrite) break;
    publishes ||= next.kind === "publish";
    commands.push(next);
    bytes += next.bytes.length;
  }
  return undefined;
}
