/** Decides which variables may begin with SHERD_. This file loads no library, so that a small process can use it. */
import { SherdError } from "../../core/base/index.ts";
import {
  ACCESS_VARIABLES,
  ARCHIVE_VARIABLE,
  MACHINE_SECRET_VARIABLE,
  MACHINES_VARIABLE,
  PROXY_VARIABLES,
  UNIT_VARIABLES,
  URL_VARIABLE,
} from "../client-variables.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export const PREFIX = "SHERD_";

/** The variable that names the configuration file. It is not a setting, so a file cannot name another file. */
export const CONFIG_VARIABLE = "SHERD_CONFIG";

/** The variables that are not settings. Every command accepts them, because commands share shells and pods. */
export const OTHER_VARIABLES: readonly string[] = [
  CONFIG_VARIABLE,
  MACHINE_SECRET_VARIABLE,
  MACHINES_VARIABLE,
  URL_VARIABLE,
  ARCHIVE_VARIABLE,
  ...UNIT_VARIABLES,
  ...Object.values(PROXY_VARIABLES),
  ...Object.values(ACCESS_VARIABLES).flatMap((variables) => Object.values(variables)),
];

/**
 * Compose files and shells pass unset variables on as empty strings. If an environment file has Windows line endings,
 * the shell leaves a carriage return in the value.
 */
const EMPTY = /^[\r\n]*$/;

const SERVICE_VARIABLE = /_SERVICE_(?:HOST|PORT(?:_[A-Z0-9_]+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?$/;

/**
 * Detects the variables that Kubernetes sets in every container for a Service whose name begins with "sherd". Only the
 * value tells SHERD_PROXY_PORT of the Service `sherd-proxy` from the setting.
 */
const isServiceLink = (variable: string, text: string): boolean =>
  SERVICE_VARIABLE.test(variable) || (variable.endsWith("_PORT") && /^(?:tcp|udp|sctp):\/\/\S+:\d+$/.test(text));

/** Returns undefined if the variable is unset or empty, or if Kubernetes has set it. */
export function givenText(environment: Environment, variable: string): string | undefined {
  const text = environment[variable] ?? "";
  return EMPTY.test(text) || isServiceLink(variable, text) ? undefined : text;
}

/** Returns the variables that are mistakes unless they are settings. */
export const possibleSettings = (environment: Environment): string[] =>
  Object.keys(environment).filter(
    (name) => name.startsWith(PREFIX) && !OTHER_VARIABLES.includes(name) && givenText(environment, name) !== undefined,
  );

const sentence = (problem: string): string => (problem.endsWith("?") ? problem : `${problem}.`);

export const invalid = (problems: readonly string[]): SherdError =>
  new SherdError(
    "SHERD_CONFIG_INVALID",
    problems.length === 1 ? sentence(problems[0] as string) : `\n  ${problems.join("\n  ")}\n`,
  );
