import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { pemOf } from "../../platform/tls/index.ts";
import { userPath } from "../../platform/user-path.ts";
import { type ClientTls } from "../../remote/address.ts";
import { type Side, sidePrefix } from "./credentials.ts";

/** The TLS options of a client subcommand. */
export interface TlsOptions {
  readonly tls?: true;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export function addTlsOptions(command: Command, side?: Side): Command {
  const prefix = sidePrefix(side);
  return command
    .option(`--${prefix}tls`, "connect with TLS (implied by the three options below)")
    .option(`--${prefix}ca <file>`, "PEM file with the CA certificates for verifying the server")
    .option(`--${prefix}cert <file>`, "PEM file with the client certificate, if the server requires one")
    .option(`--${prefix}key <file>`, "PEM file with the private key of the client certificate");
}

/** Returns undefined if TLS is not requested. Throws SHERD_CONFIG_INVALID or SHERD_TLS_CERTIFICATE. */
export function clientTls(options: TlsOptions, side?: Side): ClientTls | undefined {
  const { tls, ca, cert, key } = options;
  if (tls !== true && ca === undefined && cert === undefined && key === undefined) return undefined;
  if ((cert === undefined) !== (key === undefined)) {
    const [certOption, keyOption] = ["cert", "key"].map((name) => `--${sidePrefix(side)}${name}`);
    const detail = `${certOption} and ${keyOption} must be used together.`;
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
      files = readAll(options);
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

function readAll({ ca, cert, key }: TlsOptions): ClientTls {
  const files: ClientTls = {
    ...(ca !== undefined && { ca: read(ca) }),
    ...(cert !== undefined && { cert: read(cert) }),
    ...(key !== undefined && { key: read(key) }),
  };
  try {
    createSecureContext(files);
  } catch (cause) {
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
