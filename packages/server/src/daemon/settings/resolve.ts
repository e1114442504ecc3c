import { hiddenDifferenceOf } from "../../platform/invisible-characters.ts";
import { placeholderWarningOf } from "../../platform/placeholders.ts";
import { userPath } from "../../platform/user-path.ts";
import { type ConfigFile, readConfigFile, unknownSetting } from "./file.ts";
import { fromText, isValue, resolvePath, textOf, validate } from "./schema.ts";
import {
  type CommandName,
  flagName,
  SETTINGS,
  type Setting,
  type SettingName,
  settingNames,
  variableName,
} from "./table.ts";
import { unknownVariables } from "./unknown-variables.ts";
import type { SettingValues } from "./values.ts";
import { CONFIG_VARIABLE, type Environment, givenText, invalid } from "./variables.ts";

/** The origin of a setting's value. */
export type Source =
  | { readonly kind: "flag"; readonly flag: string }
  | { readonly kind: "environment"; readonly variable: string }
  | { readonly kind: "file"; readonly place: string }
  | { readonly kind: "default" };

/** A setting's effective value and its source. The value is undefined if it is not set and has no single default. */
export interface EffectiveSetting {
  readonly name: SettingName;
  readonly value: unknown;
  readonly source: Source;
}

export interface Resolved {
  readonly command: CommandName;
  readonly values: SettingValues;
  readonly all: readonly EffectiveSetting[];
  /** Messages about input that is accepted but looks like a mistake. */
  readonly warnings: readonly string[];
}

export interface Given {
  readonly command: CommandName;
  /** The flags that were passed, without defaults. */
  readonly flags: SettingValues;
  readonly environment: Environment;
  /** The value of `--config`. */
  readonly file?: string | undefined;
}

/** Computes the effective settings. Throws SHERD_CONFIG_INVALID with one line for each problem. */
export function resolveSettings(given: Given): Resolved {
  const { command, environment } = given;
  const path = given.file ?? (environment[CONFIG_VARIABLE] || undefined);
  const file: ConfigFile | undefined = path === undefined ? undefined : readConfigFile(userPath(path), command);
  const problems = [...(file?.problems ?? []), ...unknownVariables(environment, command)];
  const all = settingNames(command).map((name): EffectiveSetting => {
    if (given.flags[name] !== undefined) {
      return { name, value: resolvePath(name, given.flags[name]), source: { kind: "flag", flag: flagName(name) } };
    }
    const variable = variableName(name);
    const text = givenText(environment, variable);
    if (text !== undefined) {
      const validated = fromText(name, text);
      if (isValue(validated)) {
        return { name, value: resolvePath(name, validated.value), source: { kind: "environment", variable } };
      }
      problems.push(`${variable}: ${validated.problem}`);
    }
    const found = file?.values.get(name);
    if (found !== undefined) return { name, value: found.value, source: { kind: "file", place: found.place } };
    return { name, value: (SETTINGS[name] as Setting).default, source: { kind: "default" } };
  });
  if (problems.length > 0) throw invalid(problems);
  const set = all.filter(({ value }) => value !== undefined).map(({ name, value }) => [name, value]);
  const warnings = [...all.flatMap(secretWarnings), ...all.flatMap(placeholderWarnings)];
  const values = Object.fromEntries(set) as SettingValues;
  return { command, values, all, warnings };
}

/** Warns about suspicious characters in a secret. Secrets are never printed, so the user could not see them later. */
function secretWarnings({ name, value, source }: EffectiveSetting): string[] {
  const oddity = SETTINGS[name].secret === true && typeof value === "string" ? hiddenDifferenceOf(value) : undefined;
  return oddity === undefined ? [] : [`${sourceText(source)}: ${name} may contain an unintended character: ${oddity}`];
}

function placeholderWarnings({ name, value, source }: EffectiveSetting): string[] {
  const warning = typeof value === "string" ? placeholderWarningOf(value) : undefined;
  if (warning === undefined) return [];
  const advice =
    source.kind === "environment" ? "" : `; to pass it in the environment, set ${variableName(name)} instead`;
  return [`${sourceText(source)}: ${name} ${warning}${advice}`];
}

/** Throws SHERD_CONFIG_INVALID if a required setting is missing. */
export function requireSettings({ command, values }: Resolved): void {
  const missing = settingNames(command).filter((name) => {
    const { requiredBy, unless }: Setting = SETTINGS[name];
    return (
      requiredBy === command && values[name] === undefined && (unless === undefined || values[unless] === undefined)
    );
  });
  if (missing.length === 0) return;
  const lines = missing.map(
    (name) => `${name} is not set: use ${flagName(name)}, ${variableName(name)} or a configuration file`,
  );
  throw invalid(lines);
}

/**
 * Builds the environment for the nodes that `sherd start` or the host agent runs. It contains the settings that apply
 * to every node, and omits those that describe the whole cluster. Settings are passed as variables because all users of
 * a host can see command lines.
 */
export function nodeEnvironment(resolved: Resolved, environment: Environment): Record<string, string | undefined> {
  const own: Record<string, string | undefined> = { ...environment };
  for (const name of settingNames()) delete own[variableName(name)];
  delete own[CONFIG_VARIABLE];
  for (const { name, value, source } of resolved.all) {
    const setting: Setting = SETTINGS[name];
    if (source.kind === "default" || setting.eachNode === true || !setting.commands.includes("node")) continue;
    // An empty variable would count as unset, and the node trims the space.
    own[variableName(name)] = textOf(value) || " ";
  }
  return own;
}

export function sourceText(source: Source): string {
  switch (source.kind) {
    case "flag":
      return source.flag;
    case "environment":
      return source.variable;
    case "file":
      return source.place;
    default:
      return "default";
  }
}

/** The settings of `sherd start` that `startNode` handles itself. */
const ALSO_EMBEDDED: readonly SettingName[] = ["preset", "shards", "proxyPort"];

/** Validates the settings of an embedded node. Throws SHERD_CONFIG_INVALID with one line for each problem. */
export function checkSettings(given: SettingValues): SettingValues {
  const problems: string[] = [];
  const values: [string, unknown][] = [];
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    const known = settingNames().find((setting) => setting === name);
    if (known === undefined) {
      problems.push(unknownSetting(name, "node"));
      continue;
    }
    if (!SETTINGS[known].commands.includes("node") && !ALSO_EMBEDDED.includes(known)) {
      problems.push(`${name} is a setting of \`sherd ${SETTINGS[known].commands[0]}\` only`);
      continue;
    }
    const validated = validate(known, value);
    if (isValue(validated)) values.push([name, resolvePath(known, validated.value)]);
    else problems.push(`${name}: ${validated.problem}`);
  }
  if (problems.length > 0) throw invalid(problems);
  return Object.fromEntries(values) as SettingValues;
}
