import { nearest } from "./nearest.ts";
import { adviceForRedisName } from "./redis-names.ts";
import { type CommandName, settingNames, variableName } from "./table.ts";
import { type Environment, OTHER_VARIABLES, PREFIX, possibleSettings } from "./variables.ts";

/**
 * Returns a message for each variable that begins with SHERD_ and that no command reads. No message has a value, which
 * may be a password. `command` is undefined for a command without settings.
 */
export function unknownVariables(environment: Environment, command?: CommandName): string[] {
  const settings = settingNames().map(variableName);
  const known = [...settings, ...OTHER_VARIABLES].map((variable) => variable.slice(PREFIX.length));
  return possibleSettings(environment)
    .filter((variable) => !settings.includes(variable))
    .map((variable) => {
      const name = variable.slice(PREFIX.length);
      const meant = nearest(name, known);
      const hint = meant === undefined ? "unset it, or give it another prefix" : `did you mean ${PREFIX}${meant}?`;
      const advice = command === undefined ? undefined : adviceForRedisName(name, command, variableName);
      return `unknown environment variable ${variable}; ${advice ?? hint}`;
    });
}
