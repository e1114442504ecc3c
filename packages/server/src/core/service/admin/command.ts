import {
  allCommands,
  arityFits,
  array,
  bulk,
  bulkText,
  type CommandSpec,
  categoriesOf,
  checkArguments,
  commandByName,
  commandDocs,
  commandEntry,
  declaredKeysOf,
  err,
  findSubcommand,
  keysAndFlags,
  NIL,
  type NodeHandlers,
  quoted,
  type Reply,
  SYNTAX_ERROR,
  shardCommandOf,
  word,
} from "../../execution/commands/index.ts";
import { namePattern } from "./config.ts";
import { FAMILY_OF_MODULE, MODULE_LIST } from "./modules.ts";

const NO_MODULES = err("sherd does not support modules. JSON and Bloom filters are built in.");

/** Looks up a command by its full name, such as `get` or `cluster|slots`. */
function named(name: Uint8Array): CommandSpec | undefined {
  const bar = name.indexOf(0x7c);
  if (bar < 0) return commandByName(name);
  const container = commandByName(name.subarray(0, bar));
  return container === undefined ? undefined : findSubcommand(container, name.subarray(bar + 1));
}

function getKeys(
  args: readonly Uint8Array[],
  answer: (spec: CommandSpec, commandArgs: readonly Uint8Array[]) => Reply,
): Reply {
  const container = named(args[0] as Uint8Array);
  if (container === undefined) return err("Invalid command specified");
  const commandArgs = args.slice(1);
  const spec = shardCommandOf(container, commandArgs);
  if (spec.keys.first === 0 && spec.keysIn === undefined) return err("The command has no key arguments");
  if (!arityFits(spec, commandArgs.length)) return err("Invalid number of arguments specified for command");
  // The key positions depend on arguments that may be invalid. For a script, the reply is then an empty list.
  if (spec.keysIn !== undefined && checkArguments(spec, commandArgs) !== undefined) {
    return spec.hasUndeclaredKeys === true ? array([]) : err("Invalid arguments specified for command");
  }
  return answer(spec, commandArgs);
}

/** All commands and all subcommands. */
const everyCommand: readonly CommandSpec[] = allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);

function commandList(args: readonly Uint8Array[]): Reply {
  const names = (specs: readonly CommandSpec[]): Reply => array(specs.map((spec) => bulkText(spec.name)));
  if (args.length === 0) return names(everyCommand);
  const [filterBy, kind, given] = args;
  if (args.length !== 3 || word(filterBy as Uint8Array) !== "filterby" || given === undefined) return SYNTAX_ERROR;
  switch (word(kind as Uint8Array)) {
    case "module":
      return names(everyCommand.filter((spec) => spec.family === FAMILY_OF_MODULE.get(quoted(given))));
    case "aclcat":
      return names(everyCommand.filter((spec) => categoriesOf(spec).includes(`@${word(given)}`)));
    case "pattern": {
      const pattern = namePattern(given);
      return names(everyCommand.filter((spec) => pattern.matches(spec.name)));
    }
    default:
      return SYNTAX_ERROR;
  }
}

/** The number of names is limited to the number of commands. Names may be repeated, and each adds up to 10 KB. */
const TOO_MANY_NAMES = err(
  `too many command names: COMMAND INFO describes at most ${everyCommand.length} commands at once`,
);

function commandInfo(args: readonly Uint8Array[]): Reply {
  if (args.length === 0) return array(allCommands.map(commandEntry));
  const specs = args.map(named);
  if (specs.filter((spec) => spec !== undefined).length > everyCommand.length) return TOO_MANY_NAMES;
  return array(specs.map((spec) => (spec === undefined ? NIL : commandEntry(spec))));
}

/** The reply is a map, so a command that is named several times appears once. */
function commandDocsOf(args: readonly Uint8Array[]): Reply {
  const specs = args.length === 0 ? allCommands : new Set(args.map(named).filter((spec) => spec !== undefined));
  return { type: "map", entries: [...specs].map(commandDocs) };
}

export const commandHandlers: NodeHandlers<unknown> = {
  command: () => array(allCommands.map(commandEntry)),
  "command|count": () => ({ type: "integer", value: allCommands.length }),
  "command|docs": commandDocsOf,
  "command|getkeys": (args) => getKeys(args, (spec, commandArgs) => array(declaredKeysOf(spec, commandArgs).map(bulk))),
  "command|getkeysandflags": (args) => getKeys(args, keysAndFlags),
  "command|info": commandInfo,
  "command|list": commandList,
  "module|list": () => MODULE_LIST,
  "module|load": () => NO_MODULES,
  "module|loadex": () => NO_MODULES,
  "module|unload": () => NO_MODULES,
};
