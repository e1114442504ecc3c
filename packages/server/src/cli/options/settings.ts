import { type Command, InvalidArgumentError, Option } from "commander";
import {
  adviceForRedisName,
  CONFIG_VARIABLE,
  type CommandName,
  defaultText,
  flagName,
  flagUsage,
  fromText,
  helpOf,
  isValue,
  type Resolved,
  resolveSettings,
  SETTINGS,
  type Setting,
  type SettingName,
  type SettingValues,
  settingNames,
} from "../../daemon/settings/index.ts";

/** The setting flags as parsed by commander. Only the flags that were passed are present. */
export interface SettingFlags extends SettingValues {
  readonly config?: string;
}

/** Adds a flag for each of the settings, and `--config`. */
export function addSettingFlags(command: Command, names: readonly SettingName[], meant: CommandName): Command {
  command.option("--config <path>", `configuration file (environment: ${CONFIG_VARIABLE}); flags take precedence`);
  for (const name of names) {
    const setting: Setting = SETTINGS[name];
    // The default is not passed to commander, because it would then look like a flag and override the other sources.
    const option = new Option(flagUsage(name), withDefault(helpOf(name, meant), name, meant));
    option.helpGroup(`${setting.group}:`);
    if (setting.type === "choice" && setting.choices !== undefined) option.choices(setting.choices);
    if (setting.type === "boolean") {
      command.addOption(option);
      command.addOption(new Option(flagName(name).replace("--", "--no-")).hideHelp());
    } else {
      command.addOption(option.argParser((text) => parse(name, text)));
    }
  }
  return explainRedisFlags(command, meant);
}

/** For a flag of redis-server, replaces Commander's guess by spelling with sherd's counterpart. */
function explainRedisFlags(command: Command, meant: CommandName): Command {
  const { outputError } = command.configureOutput();
  return command.configureOutput({
    outputError(message, write) {
      const name = /^error: unknown option '--([\w-]+)['=]/.exec(message)?.[1];
      // Subcommands inherit this function, but have no settings.
      const isOwn = !command.commands.some((subcommand) => subcommand.args.length > 0);
      const advice = name !== undefined && isOwn ? adviceForRedisName(name, meant, flagName) : undefined;
      outputError?.(advice === undefined ? message : `error: unknown option '--${name}'; ${advice}\n`, write);
    },
  });
}

function withDefault(help: string, name: SettingName, meant: CommandName): string {
  if (SETTINGS[name].requiredBy === meant) return `${help} (required)`;
  const text = defaultText(name, meant);
  return text === undefined ? help : `${help} (default: ${text})`;
}

function parse(name: SettingName, text: string): unknown {
  const validated = fromText(name, text);
  if (isValue(validated)) return validated.value;
  throw new InvalidArgumentError(`${validated.problem[0]?.toUpperCase()}${validated.problem.slice(1)}.`);
}

/** Returns the effective settings. Throws SHERD_CONFIG_INVALID. */
export function settingsOf(command: CommandName, options: SettingFlags): Resolved {
  const known = settingNames(command);
  const flags = Object.fromEntries(Object.entries(options).filter(([name]) => known.includes(name as SettingName)));
  return resolveSettings({ command, flags, environment: process.env, file: options.config });
}

/** Prints the warnings on standard error, for commands that have no diagnostic log. */
export function printWarnings({ warnings }: Resolved): void {
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
}
