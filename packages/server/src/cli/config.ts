import { Argument, type Command } from "commander";
import {
  type CommandName,
  defaultText,
  type EffectiveSetting,
  flagName,
  type Resolved,
  SETTINGS,
  type SettingName,
  settingNames,
  sourceText,
  textOf,
} from "../daemon/settings/index.ts";
import { EXIT } from "../terminal/exit-codes.ts";
import { table } from "../terminal/text-table.ts";
import { addJsonOption, type ReportOptions } from "./admin/report.ts";
import { runSubcommand } from "./exit.ts";
import { addSettingFlags, printWarnings, type SettingFlags, settingsOf } from "./options/settings.ts";

export function register(program: Command): void {
  const config = program
    .command("config")
    .description("print the effective settings of a command and their sources; accepts that command's flags")
    .addArgument(
      new Argument("[command]", "the command whose settings to print")
        .choices(["node", "start", "machine"])
        .default("node"),
    );
  addJsonOption(addSettingFlags(config, settingNames(), "node")).action(
    (command: CommandName, options: SettingFlags & ReportOptions) =>
      runSubcommand(async () => {
        const foreign = settingNames().find(
          (name) => options[name] !== undefined && !SETTINGS[name].commands.includes(command),
        );
        if (foreign !== undefined) config.error(`error: ${flagName(foreign)} is not a flag of \`sherd ${command}\``);
        const resolved = settingsOf(command, options);
        printWarnings(resolved);
        process.stdout.write(options.json === true ? asJson(resolved) : asText(resolved));
        return EXIT.ok;
      }),
  );
}

/** Formats the output of `sherd config` as a table. */
export function asText(resolved: Resolved): string {
  const rows = resolved.all.map((one) => [one.name, shown(one, resolved.command), sourceText(one.source)]);
  return `${table([["SETTING", "VALUE", "FROM"], ...rows]).join("\n")}\n`;
}

/**
 * Formats the output of `sherd config --json`. Each setting has `from` and `value`. The value is null if the setting is
 * not set, and absent if it is a secret.
 */
export function asJson(resolved: Resolved): string {
  const byName: Partial<Record<SettingName, object>> = {};
  for (const { name, value, source } of resolved.all) {
    byName[name] =
      SETTINGS[name].secret === true ? { secret: true, from: source } : { value: value ?? null, from: source };
  }
  return `${JSON.stringify({ command: resolved.command, settings: byName }, undefined, 2)}\n`;
}

function shown({ name, value }: EffectiveSetting, command: CommandName): string {
  if (value === undefined) return `(${defaultText(name, command) ?? "not set"})`;
  return SETTINGS[name].secret === true ? "(secret)" : textOf(value);
}
