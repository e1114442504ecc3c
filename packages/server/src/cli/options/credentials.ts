import { type Command, Option } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { ACCESS_VARIABLES } from "../../daemon/client-variables.ts";
import { type Credentials } from "../../remote/address.ts";

/** The options with which a subcommand authenticates. */
export interface CredentialOptions {
  readonly user?: string;
  readonly password?: string;
}

const USER_DEFAULT = "default";

/** The source or the target of `sherd copy`. */
export type Side = "from" | "to";

/** Returns the prefix of an option that exists once for each side, such as `from-`. */
export const sidePrefix = (side: Side | undefined): string => (side === undefined ? "" : `${side}-`);

const HELP_GROUPS = { cluster: "Connection options:", from: "Source options:", to: "Target options:" } as const;

/** Creates an option from flags without dashes, such as `user <name>`. */
export const connectionOption = (flags: string, help: string, side?: Side): Option =>
  new Option(`--${sidePrefix(side)}${flags}`, help).helpGroup(HELP_GROUPS[side ?? "cluster"]);

/** An empty variable counts as unset. An environment file with Windows line endings leaves a carriage return. */
export const variableText = (name: string): string | undefined => process.env[name]?.trim() || undefined;

export function addCredentialOptions(command: Command, side?: Side): Command {
  const { user, password } = ACCESS_VARIABLES[side ?? "cluster"];
  const passwordHelp = `password (default: ${password}, which is safer because flags are visible in \`ps\`)`;
  return command
    .addOption(connectionOption("user <name>", `user name (default: ${user}, otherwise ${USER_DEFAULT})`, side))
    .addOption(connectionOption("password <text>", passwordHelp, side));
}

/** Returns undefined if no password is set. Throws SHERD_CONFIG_INVALID if a user is given without a password. */
export function credentialsOf(
  { user, password }: CredentialOptions,
  environment: Readonly<Record<string, string | undefined>> = process.env,
  side?: Side,
): Credentials | undefined {
  const variables = ACCESS_VARIABLES[side ?? "cluster"];
  const given = password ?? environment[variables.password];
  if (given !== undefined && given !== "") {
    return { username: user ?? (environment[variables.user] || USER_DEFAULT), password: given };
  }
  if (user === undefined) return undefined;
  const prefix = sidePrefix(side);
  throw new SherdError(
    "SHERD_CONFIG_INVALID",
    `--${prefix}user needs a password: set ${variables.password}, or pass --${prefix}password. ` +
      "In a URL, a single word before the @ is a user. A password follows a colon, as in redis://:password@host.",
  );
}
