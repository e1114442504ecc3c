import type { Command, Option } from "commander";
import { findCommand, loadProgram, outlineProgram } from "../program.ts";

/**
 * The lines that a completion script reads. The shell itself lists files and directories. A word may be followed by a
 * tab and its description. Installed scripts outlive upgrades, so this format must not change.
 */
type Suggestions = readonly ["files"] | readonly ["directories"] | readonly ["words", ...string[]];

/** A value's placeholder, as in `--ca <file>`, says whether it is a path. */
const PATHS: ReadonlyMap<string, "files" | "directories"> = new Map([
  ["file", "files"],
  ["path", "files"],
  ["source", "files"],
  ["directory", "directories"],
  ["destination", "directories"],
]);

/** What the finished words of a command line say about the next one. */
interface Position {
  command: Command;
  readonly operands: string[];
  /** The option whose value comes next. */
  option: Option | undefined;
  /** False after `--`. */
  takesOptions: boolean;
}

/** Completes the last of the words after `sherd`, which may be empty. For `--flag=va`, only values are returned. */
export async function suggest(words: readonly string[]): Promise<Suggestions> {
  const finished = words.slice(0, -1);
  const typed = words.at(-1) ?? "";
  const [first = "help"] = finished;
  const program = first === "help" ? outlineProgram() : await loadProgram(first);
  const { command, operands, option, takesOptions } = positionAfter(program, finished);
  if (option !== undefined) return optionValues(option, typed);
  const help = command.createHelp();
  const flags = help.visibleOptions(command).map(({ long = "", description }) => described(long, description));
  if (takesOptions && typed.startsWith("-")) {
    const [, flag = "", value = ""] = /^([^=]+)=(.*)$/s.exec(typed) ?? [];
    const assigned = optionWithValue(command, flag);
    return assigned === undefined ? matching(flags, typed) : optionValues(assigned, value);
  }
  if (command.commands.length > 0) {
    const names = help.visibleCommands(command).map((one) => described(one.name(), help.subcommandDescription(one)));
    return matching(operands.every((word) => word === "help") ? names : [], typed);
  }
  const argument = command.registeredArguments.find(({ variadic }, at) => variadic || at === operands.length);
  if (argument !== undefined) return values(argument.name(), argument.argChoices, typed);
  return matching(takesOptions ? flags : [], typed);
}

function positionAfter(program: Command, words: readonly string[]): Position {
  const at: Position = { command: program, operands: [], option: undefined, takesOptions: true };
  for (const word of words) {
    const subcommand = at.operands.length === 0 ? findCommand(at.command, word) : undefined;
    if (at.option !== undefined) at.option = undefined;
    else if (at.takesOptions && word === "--") at.takesOptions = false;
    else if (at.takesOptions && /^-./.test(word)) at.option = optionWithValue(at.command, word);
    else if (subcommand !== undefined) at.command = subcommand;
    else at.operands.push(word);
  }
  return at;
}

const optionWithValue = (command: Command, flag: string): Option | undefined =>
  command.options.find(({ long, short, required }) => required && (flag === long || flag === short));

const optionValues = ({ flags, argChoices }: Option, typed: string): Suggestions =>
  values(/<(.*)>/.exec(flags)?.[1] ?? "", argChoices, typed);

function values(placeholder: string, choices: readonly string[] | undefined, typed: string): Suggestions {
  const paths = PATHS.get(placeholder);
  return paths === undefined ? matching(choices ?? [], typed) : [paths];
}

/** A shell's menu has room only for the first clause of a description. */
const described = (word: string, description: string): string => `${word}\t${description.split(/; | \(|\n/)[0]}`;

const matching = (lines: readonly string[], typed: string): Suggestions => [
  "words",
  ...lines.filter((line) => line.startsWith(typed)),
];
