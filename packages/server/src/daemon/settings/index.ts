/**
 * settings: the configuration of a node or a local cluster, from flags, environment variables and a file.
 *
 * `table.ts` is the only list of settings. The flags, the variables, the keys of the file, the output of `sherd config`
 * and docs/run/configuration.md are all derived from it.
 *
 * Invariants
 * - The order of precedence is flag, environment, file, default. Values from different sources are never merged.
 * - No input is ignored. A misspelled name or an invalid value is an error that names its source. So is an unknown
 *   variable that starts with SHERD_, unless Kubernetes has set it for a Service.
 * - The value of a secret never appears in a message or in the output of `sherd config`.
 *
 * This module does not know what the settings do, and does not change them while a node runs.
 */
export { initialParameters } from "./parameters.ts";
export { adviceForRedisName } from "./redis-names.ts";
export {
  checkSettings,
  type EffectiveSetting,
  nodeEnvironment,
  type Resolved,
  requireSettings,
  resolveSettings,
  sourceText,
} from "./resolve.ts";
export { fromText, isValue, socketSchema, textOf } from "./schema.ts";
export {
  type CommandName,
  defaultText,
  flagName,
  flagUsage,
  GROUPS,
  helpOf,
  SETTINGS,
  type Setting,
  type SettingName,
  settingNames,
  variableName,
} from "./table.ts";
export type { SettingValues } from "./values.ts";
export { CONFIG_VARIABLE } from "./variables.ts";
