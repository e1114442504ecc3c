import { X509Certificate } from "node:crypto";
import { SherdError } from "../../core/base/index.ts";
import { textOf } from "../text-file.ts";
import type { Chain } from "./chain.ts";

/**
 * DER certificates, keys and PKCS #12 files start with the SEQUENCE tag, which is also the digit 0, and contain zero
 * bytes.
 */
const isBinary = (bytes: Uint8Array): boolean => bytes[0] === 0x30 && bytes.includes(0);

/**
 * Normalizes a PEM file for OpenSSL, which requires one byte per character, Unix or Windows line endings, and no
 * whitespace around lines. Throws SHERD_TLS_CERTIFICATE.
 */
export function pemOf(bytes: Uint8Array, file: string): Buffer {
  if (isBinary(bytes)) {
    const how = "`openssl x509 -inform der`, `openssl pkey -inform der` or `openssl pkcs12 -nodes` converts it to PEM";
    throw unusable(file, `it is binary (DER or PKCS #12), but PEM is required: ${how}`);
  }
  // Any text is allowed outside the PEM blocks, and OpenSSL reports invalid content inside them.
  const text = textOf(bytes, { from: file, code: "SHERD_TLS_CERTIFICATE", fatal: false });
  const lines = text.replace(/^[^\S\n]+|[^\S\n]+$/gm, "");
  if (!/^-----BEGIN /m.test(lines)) {
    throw unusable(file, "it holds no certificate and no key: none of its lines begins with -----BEGIN");
  }
  return Buffer.from(lines);
}

export function unusable(file: string, why: string, cause?: unknown): SherdError {
  return new SherdError("SHERD_TLS_CERTIFICATE", `${file}: ${why}.`, { cause });
}

const CERTIFICATE = /^-----BEGIN (TRUSTED |X509 |)CERTIFICATE-----\s*$[^-]*^-----END \1CERTIFICATE-----\s*$/gm;

/**
 * Parses every certificate. OpenSSL skips what it cannot read, and would then trust fewer CAs than intended, so only the
 * lenient mode skips it too.
 */
export function certificatesIn(file: string, pem: Buffer, mode: "strict" | "lenient" = "strict"): Chain {
  const text = pem.toString("latin1");
  const blocks = text.match(CERTIFICATE) ?? [];
  // A line that is commented out begins no certificate, and neither does a certificate request.
  const begun = text.match(/^(?!#).*BEGIN (TRUSTED |X509 )?CERTIFICATE(?! REQUEST)/gm) ?? [];
  if (mode === "strict" && begun.length !== blocks.length) {
    throw unusable(file, "one of its certificates does not begin or end on a line of its own");
  }
  const [first, ...rest] = blocks.map((block) => ({ file, x509: parsed(file, () => new X509Certificate(block)) }));
  if (first === undefined) throw unusable(file, "it holds no certificate");
  return [first, ...rest];
}

export function parsed<T>(file: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const encrypted = code === "ERR_MISSING_PASSPHRASE" || message.includes("interrupted or cancelled");
    throw unusable(file, encrypted ? "the key is encrypted: provide an unencrypted key" : message, cause);
  }
}
