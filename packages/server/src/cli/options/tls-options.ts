import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { ACCESS_VARIABLES } from "../../daemon/client-variables.ts";
import { clientFlaw, pemOf } from "../../platform/tls/index.ts";
import { userPath } from "../../platform/user-path.ts";
import { type ClientTls } from "../../remote/address.ts";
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

export function addTlsOptions(command: Command, side?: Side): Command {
  const variables = ACCESS_VARIABLES[side ?? "cluster"];
  command.addOption(connectionOption("tls", "connect with TLS (implied by the three options below)", side));
  for (const [name, help] of FILES) {
    const option = connectionOption(`${name} <file>`, `${help} (default: ${variables[name]})`, side);
    // Servers spell these options --tls-ca, --tls-cert and --tls-key.
    const alias = connectionOption(`tls-${name} <file>`, help, side).hideHelp();
    command.addOption(option).addOption(alias);
    command.hook("preAction", () => {
      const file: unknown = command.getOptionValue(alias.attributeName());
      if (file !== undefined) command.setOptionValueWithSource(option.attributeName(), file, "cli");
    });
  }
  if (side !== undefined) return command;
  return command.addOption(connectionOption("no-tls", "connect without TLS, although certificate variables are set"));
}

function withVariables(flags: TlsOptions, side: Side | undefined): TlsOptions {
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
  const files = readAll(options);
  // A pipe, such as `--key <(...)`, can be read only once.
  const areRegular = [ca, cert, key].every((file) => file === undefined || statSync(userPath(file)).isFile());
  return areRegular ? reloading(options, files) : files;
}

/** Returns fields that read the files again for each connection, so that every command outlives its certificates. */
function reloading(options: TlsOptions, initial: ClientTls): ClientTls {
  let files = initial;
  let isCurrent = false;
  let lastFailure: string | undefined;
  const current = (): ClientTls => {
    if (isCurrent) return files;
    // A connection reads its fields in one synchronous run, and they must belong together.
    isCurrent = true;
    queueMicrotask(() => {
      isCurrent = false;
    });
    try {
      const next = readAll(options);
      const flaw = isDeepStrictEqual(next, files) ? undefined : flawOf(options, next);
      if (flaw !== undefined && flawOf(options, files) === undefined) throw flaw;
      files = next;
      lastFailure = undefined;
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      if (error.message !== lastFailure)
        process.stderr.write(`The earlier certificates stay in use. ${error.message}\n`);
      lastFailure = error.message;
    }
    return files;
  };
  const fields: ClientTls = {};
  for (const name of Object.keys(initial) as (keyof ClientTls)[])
    Object.defineProperty(fields, name, { enumerable: true, get: () => current()[name] });
  return fields;
}

function flawOf(options: TlsOptions, files: ClientTls): SherdError | undefined {
  try {
    return clientFlaw(options, files, Date.now());
  } catch (error) {
    if (error instanceof SherdError) return error;
    throw error;
  }
}

function readAll({ ca, cert, key }: TlsOptions): ClientTls {
  const files: ClientTls = {
    ...(ca !== undefined && { ca: read(ca) }),
    ...(cert !== undefined && { cert: read(cert) }),
    ...(key !== undefined && { key: read(key) }),
  };
  if (files.ca?.includes("CERTIFICATE-----") === false)
    throw new SherdError("SHERD_TLS_CERTIFICATE", `${ca}: the CA file contains no certificate.`);
  try {
    createSecureContext(files);
  } catch (cause) {
    if (files.key?.includes("ENCRYPTED") === true)
      throw new SherdError("SHERD_TLS_CERTIFICATE", `${key}: the key is encrypted. Provide an unencrypted key.`, {
        cause,
      });
    if ((cause as NodeJS.ErrnoException).code === "ERR_OSSL_X509_KEY_VALUES_MISMATCH")
      throw new SherdError(
        "SHERD_TLS_CERTIFICATE",
        `${key}: there is a mismatch between this key and the certificate ${cert}.`,
        { cause },
      );
    const names = [ca, cert, key].filter((name) => name !== undefined).join(", ");
    throw new SherdError("SHERD_TLS_CERTIFICATE", `${names}: ${(cause as Error).message}.`, { cause });
  }
  return files;
}

function read(file: string): Buffer {
  const path = userPath(file);
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    throw new SherdError("SHERD_TLS_CERTIFICATE", `${path}: ${(cause as Error).message}.`, { cause });
  }
  return pemOf(bytes, path);
}
