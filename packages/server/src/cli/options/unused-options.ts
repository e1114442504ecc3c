/** The one check that no command silently ignores an option. It runs before the command does anything. */
import type { EventEmitter } from "node:events";
import type { Command, Option } from "commander";
import { EXIT } from "../../terminal/exit-codes.ts";
import { MODES, type Mode, TARGET_FLAGS } from "./modes.ts";

/** An option on the command line. */
interface Given {
  /** The command that has parsed the option. Commander prefers a parent, even behind the name of a subcommand. */
  readonly owner: Command;
  readonly option: Option;
  readonly text: string | undefined;
}

interface Unused {
  readonly message: string;
  readonly isRefused: boolean;
}

/** Returns a name such as `machine stop`. */
const pathOf = (command: Command): string =>
  command.parent === null ? "" : `${pathOf(command.parent)} ${command.name()}`.trim();

const flagOf = (option: Option): string => option.long ?? option.flags;
const declares = (command: Command, flag: string): boolean => command.options.some(({ long }) => long === flag);

/**
 * Makes every command refuse an unused option that selects a target, and warn about any other unused option. Call it
 * after all commands have been registered. The program can then parse one command line.
 */
export function checkUnusedOptions(program: Command): Command {
  const given: Given[] = [];
  const watch = (owner: Command): void => {
    for (const option of owner.options)
      owner.on(`option:${option.name()}`, (text?: string) => given.push({ owner, option, text }));
    owner.hook("preSubcommand", (_, subcommand) => {
      // A subcommand gets the options that its parent has taken from it. Commander's types omit the base class.
      for (const { option, text } of given.filter((one) => one.owner === owner))
        (subcommand as Command & EventEmitter).emit(`option:${option.name()}`, text);
    });
    for (const subcommand of owner.commands) watch(subcommand);
  };
  watch(program);
  return program.hook("preAction", (_, command) => {
    const own = given.filter(({ owner }) => owner === command);
    const unused = [...ofParents(command, given), ...ofOtherModes(command, own), ...overridden(own)];
    const refused = unused.find(({ isRefused }) => isRefused);
    if (refused !== undefined) command.error(`error: ${refused.message}`, { exitCode: EXIT.error });
    for (const message of new Set(unused.map((one) => one.message))) process.stderr.write(`warning: ${message}\n`);
  });
}

function ofParents(command: Command, given: readonly Given[]): Unused[] {
  return given.flatMap(({ owner, option }) => {
    const flag = flagOf(option);
    if (declares(command, flag)) return [];
    const isRefused = TARGET_FLAGS.has(flag);
    const advice = isRefused && declares(command, "--machines") ? " Choose the hosts with --machines." : "";
    const message = `${flag} has no effect on \`sherd ${pathOf(command)}\`, only on \`sherd ${pathOf(owner)}\` itself.`;
    return [{ message: message + advice, isRefused }];
  });
}

function ofOtherModes(command: Command, own: readonly Given[]): Unused[] {
  const flags = own.map(({ option }) => flagOf(option));
  const isActive = (mode: Mode): boolean =>
    (mode.with === undefined || flags.includes(mode.with)) && !mode.without?.some((flag) => flags.includes(flag));
  return (MODES[pathOf(command)] ?? []).filter(isActive).flatMap((mode) => {
    const unused = flags.filter((flag) =>
      "ignores" in mode ? mode.ignores.includes(flag) : flag !== mode.with && !mode.usesOnly.includes(flag),
    );
    const present = mode.with === undefined ? "" : ` with ${mode.with}`;
    const absent = mode.without === undefined ? "" : ` without ${mode.without.join(" or ")}`;
    return unused.map((flag) => ({
      message: `${flag} has no effect${present}${absent}.`,
      isRefused: TARGET_FLAGS.has(flag) && mode.isUnambiguous !== true,
    }));
  });
}

/** The parser of a repeatable option also takes the earlier values. So does Commander's own parser for choices. */
const isRepeatable = (option: Option): boolean =>
  option.variadic || (option.argChoices === undefined && option.parseArg?.length === 2);

/** This is no error, because scripts override a default by repeating its option, and the last value is honored. */
function overridden(own: readonly Given[]): Unused[] {
  return own
    .filter(
      ({ option, text }) => !isRepeatable(option) && own.some((one) => one.option === option && one.text !== text),
    )
    .map(({ option }) => ({
      message: `${flagOf(option)} is repeated, and only its last value is used.`,
      isRefused: false,
    }));
}
