import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { PASSWORD_VARIABLE, SIDE_VARIABLES, USER_VARIABLE } from "../../daemon/credential-variables.ts";
import { type Credentials } from "../../remote/address.ts";

/** The options with which a subcommand authenticates. */
export interface CredentialOptions {
  readonly user?: string;
  readonly password?: string;
}

const USER_DEFAULT = "default";

/** The source or the target of `sherd copy`. */
export type Side = keyof typeof SIDE_VARIABLES;

/** Returns the prefix of an option that exists once for each side, such as `from-`. */
export const sidePrefix = (side: Side | undefined): string => (side === undefined ? "" : `${side}-`);

const variablesOf = (side: Side | undefined): { readonly user: string; readonly password: string } =>
  side === undefined ? { user: USER_VARIABLE, password: PASSWORD_VARIABLE } : SIDE_VARIABLES[side];

export function addCredentialOptions(command: Command, side?: Side): Command {
  const variables = variablesOf(side);
  const prefix = sidePrefix(side);
  return command
    .option(`--${prefix}user <name>`, `user name (default: ${variables.user}, otherwise ${USER_DEFAULT})`)
    .option(
      `--${prefix}password <text>`,
      `password (default: ${variables.password}, which is safer because flags are visible in \`ps\`)`,
    );
}

/** Returns undefined if no password is set. Throws SHERD_CONFIG_INVALID if a user is given without a password. */
export function credentialsOf(
  { user, password }: CredentialOptions,
  environment: Readonly<Record<string, string | undefined>> = process.env,
  side?: Side,
): Credentials | undefined {
  const variables = variablesOf(side);
  const given = password ?? environment[variables.password];
  if (given !== undefined && given !== "") {
    return { username: user ?? (environment[variables.user] || USER_DEFAULT), password: given };
  }
  if (user === undefined) return undefined;
  const prefix = sidePrefix(side);
  throw new SherdError(
    "SHERD_CONFIG_INVALID",
    `--${prefix}user needs a password: set ${variables.password}, or pass --${prefix}password.`,
  );
}
