/** Reads the files with which a client verifies servers and identifies itself. */
import { readFileSync, statSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { SherdError } from "../core/base/index.ts";
import { clientFlaw, pemOf } from "../platform/tls/index.ts";
import { userPath } from "../platform/user-path.ts";
import type { ClientTls } from "./address.ts";

/** The paths of PEM files. */
export interface ClientTlsFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/** Throws SHERD_TLS_CERTIFICATE. `warn` is called if the files are later replaced with unusable ones. */
export function readClientTls(options: ClientTlsFiles, warn: (text: string) => void): ClientTls {
  const { ca, cert, key } = options;
  const files = readAll(options);
  // A pipe, such as `--key <(...)`, can be read only once.
  const areRegular = [ca, cert, key].every((file) => file === undefined || statSync(userPath(file)).isFile());
  return areRegular ? reloading(options, files, warn) : files;
}

/** Returns fields that read the files again for each connection, so that every command outlives its certificates. */
function reloading(options: ClientTlsFiles, initial: ClientTls, warn: (text: string) => void): ClientTls {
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
      if (error.message !== lastFailure) warn(`The earlier certificates stay in use. ${error.message}`);
      lastFailure = error.message;
    }
    return files;
  };
  const fields: ClientTls = {};
  for (const name of Object.keys(initial) as (keyof ClientTls)[])
    Object.defineProperty(fields, name, { enumerable: true, get: () => current()[name] });
  return fields;
}

function flawOf(options: ClientTlsFiles, files: ClientTls): SherdError | undefined {
  try {
    return clientFlaw(options, files, Date.now());
  } catch (error) {
    if (error instanceof SherdError) return error;
    throw error;
  }
}

function readAll({ ca, cert, key }: ClientTlsFiles): ClientTls {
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
