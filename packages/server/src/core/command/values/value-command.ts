import type { Level, Slot } from "../../base/index.ts";
import { SYNTAX_ERROR } from "../errors.ts";
import {
  type CommandContext,
  type CommandDetails,
  type CommandFlag,
  type CommandSpec,
  type KeyPositions,
  ONE_KEY,
  type Reply,
} from "../types.ts";
import { checked, onValues, Refusal } from "./value.ts";

/** From here on there are other values than strings. It stays when levels are added: what scripts in the log may call goes by it. */
const LEVEL_OF_VALUES: Level = 2;

/** A row of a family's table. */
export interface ValueCommand {
  readonly name: string;
  readonly opcode: number;
  readonly arity: number;
  /** With spaces between them. */
  readonly flags: string;
  readonly since: string;
  readonly summary: string;
  /** What a success may answer with, as in `CommandDetails`. */
  readonly replies: string;
  readonly complexity: string;
  /** One for all keys, or one for each. */
  readonly uses: readonly string[];
  /** Default: the first argument. */
  readonly keys?: KeyPositions;
  readonly keysIn?: NonNullable<CommandSpec["keysIn"]>;
  readonly keyCount?: number;
  readonly keyWord?: NonNullable<CommandSpec["keyWord"]>;
  readonly blocks?: NonNullable<CommandSpec["blocks"]>;
  readonly checkFromLevel3?: NonNullable<CommandSpec["checkFromLevel3"]>;
  readonly tips?: readonly string[];
  /** As in `CommandSpec`. Not needed where `replies` have no bytes. */
  readonly isReplyOwn?: boolean;
  /** Reads the arguments, or throws: what it refuses is never replicated. */
  readonly parse?: (args: readonly Uint8Array[]) => unknown;
  readonly run: (context: CommandContext, slot: Slot, args: readonly Uint8Array[]) => Reply;
}

/** Replies without bytes. */
const PLAIN = ["integer", "simple", "nil", "nilArray", "double"];

export function valueCommands(family: string, commands: readonly ValueCommand[]): CommandSpec[] {
  return commands.map(({ replies, complexity, uses, flags, parse, run, keys, isReplyOwn, ...rest }) => ({
    ...rest,
    isReplyOwn: isReplyOwn ?? replies.split(" ").every((type) => PLAIN.includes(type)),
    isOnMembers: true,
    family,
    level: LEVEL_OF_VALUES,
    flags: flags.split(" ") as CommandFlag[],
    keys: keys ?? ONE_KEY,
    details: { replies: replies.split(" ") as CommandDetails["replies"], complexity, keyUses: uses },
    ...(parse !== undefined && { check: checked(parse) }),
    run: onValues(run),
  }));
}

export function refuseSyntax(): never {
  throw new Refusal(SYNTAX_ERROR);
}

/** The argument at a place that the arity promises. */
export const arg = (args: readonly Uint8Array[], at: number): Uint8Array => args[at] as Uint8Array;

/** A row of a table whose rows are many. `more`: what few of them have. */
export const command = (
  name: string,
  opcode: number,
  arity: number,
  flags: string,
  since: string,
  replies: string,
  complexity: string,
  uses: string | readonly string[],
  summary: string,
  run: ValueCommand["run"],
  more: Partial<ValueCommand> = {},
): ValueCommand => ({
  name,
  opcode,
  arity,
  flags,
  since,
  summary,
  replies,
  complexity,
  uses: typeof uses === "string" ? [uses] : uses,
  run,
  ...more,
});
