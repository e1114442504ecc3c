import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { ACCESS_VARIABLES } from "../../daemon/client-variables.ts";
import { type ClientTls } from "../../remote/address.ts";
import { readClientTls } from "../../remote/client-tls.ts";
import { connectionOption, type Side, sidePrefix, variableText } from "./credentials.ts";

/** The TLS options of a client subcommand. */
export interface TlsOptions {
  /** False turns the certificate variables off. */
  readonly tls?: boolean;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

const FILES = [
  ["ca", "PEM file with the CA certificates for verifying the server"],
  ["cert", "PEM file with the client certificate, if the server requires one"],
  ["key", "PEM file with the private key of the client certificate"],
] as const;

/** A server that is also a client must pass `hasAliases: false`, because it has its own options with those names. */
export function addTlsOptions(
  command: Command,
  side?: Side,
  { hasAliases = true }: { hasAliases?: boolean } = {},
): Command {
  const variables = ACCESS_VARIABLES[side ?? "cluster"];
  command.addOption(connectionOption("tls", "connect with TLS (implied by the three options below)", side));
  for (const [name, help] of FILES) {
    const option = connectionOption(`${name} <file>`, `${help} (default: ${variables[name]})`, side);
    command.addOption(option);
    if (!hasAliases) continue;
    // Servers spell these options --tls-ca, --tls-cert and --tls-key.
    const alias = connectionOption(`tls-${name} <file>`, help, side).hideHelp();
    command.addOption(alias);
    command.hook("preAction", () => {
      const file: unknown = command.getOptionValue(alias.attributeName());
      if (file !== undefined) command.setOptionValueWithSource(option.attributeName(), file, "cli");
    });
  }
  if (side !== undefined) return command;
  return command.addOption(connectionOption("no-tls", "connect without TLS, although certificate variables are set"));
}

/** Adds the files that the certificate variables name. */
export function withVariables(flags: TlsOptions, side?: Side): TlsOptions {
  if (flags.tls === false) return flags;
  const options = { ...flags };
  for (const [name] of FILES) {
    const file = variableText(ACCESS_VARIABLES[side ?? "cluster"][name]);
    if (file !== undefined) options[name] ??= file;
  }
  return options;
}

/** Returns undefined if TLS is not requested. Throws SHERD_CONFIG_INVALID or SHERD_TLS_CERTIFICATE. */
export function clientTls(flags: TlsOptions, side?: Side): ClientTls | undefined {
  const options = withVariables(flags, side);
  const { tls, ca, cert, key } = options;
  if (tls !== true && ca === undefined && cert === undefined && key === undefined) return undefined;
  if (tls === false)
    throw new SherdError("SHERD_CONFIG_INVALID", "--no-tls cannot be used with --ca, --cert or --key.");
  if ((cert === undefined) !== (key === undefined)) {
    const [prefix, variables] = [sidePrefix(side), ACCESS_VARIABLES[side ?? "cluster"]];
    const detail = `--${prefix}cert and --${prefix}key must be used together, and so must ${variables.cert} and ${variables.key}.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  }
  return readClientTls(options, (text) => process.stderr.write(`${text}\n`));
}
