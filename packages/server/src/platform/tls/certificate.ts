import { createHash, createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { open } from "node:fs/promises";
import { createSecureContext, rootCertificates, type SecureContext, type SecureContextOptions } from "node:tls";
import type { SherdError } from "../../core/base/index.ts";
import {
  type Chain,
  chainAt,
  type FiledCertificate,
  firstToExpire,
  lapseOf,
  limitOf,
  notAfterMsOf,
  subjectOf,
} from "./chain.ts";
import {
  authoritiesFlaw,
  CLIENT_AUTH,
  lapseError,
  lapseIn,
  lastRootOf,
  missingRootOf,
  SERVER_AUTH,
  usagesOf,
} from "./flaws.ts";
import { TLS_FILE_BYTES_MAX } from "./limits.ts";
import { certificatesIn, parsed, pemOf, unusable } from "./pem.ts";
import { trialHandshake } from "./trial-handshake.ts";

/** Paths of PEM files. */
export interface TlsFiles {
  /** The certificate, followed by any intermediate certificates. */
  readonly cert: string;
  /** The unencrypted private key. */
  readonly key: string;
  /** The certificate authorities (CAs) that verify the other side. Defaults to Node's built-in CAs. */
  readonly ca?: string | undefined;
}

/** A validated certificate: it parses, matches its key, and is currently valid. */
export interface Certificate {
  /** The options for creating a server or replacing its secure context. */
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
  /** The certificate itself, without its chain. */
  readonly leaf: X509Certificate;
  /** The subject or, if that is empty, the alternative names. */
  readonly subject: string;
  /** SHA-256 of the certificate, as `openssl x509 -fingerprint -sha256` prints it. */
  readonly fingerprint: string;
  /** The certificate that expires first in the chain in use. It may be a CA's. */
  readonly expiry: { readonly subject: string; readonly file: string; readonly notAfterMs: number };
  /** SHA-256 of the CA file, as `sha256sum` prints it. */
  readonly caSha256: string | undefined;
  /** Why handshakes are expected to fail. `TlsIdentity` decides whether such files are used. */
  readonly flaw: SherdError | undefined;
}

/**
 * - `server`: presented to clients.
 * - `verifying-server`: the same, and the CAs verify the clients' certificates.
 * - `node`: presented to other nodes, as both TLS server and TLS client.
 */
export type CertificateUse = "server" | "verifying-server" | "node";

interface Verdict {
  readonly limit: FiledCertificate;
  readonly flaw: SherdError | undefined;
}

/**
 * Reads and validates a certificate. Throws SHERD_TLS_CERTIFICATE with the file and the problem. It also checks for
 * problems that only the other side would notice, because an error there would not reach the person who can fix it.
 */
export async function readCertificate(files: TlsFiles, use: CertificateUse, nowMs: number): Promise<Certificate> {
  const [cert, key, ca] = await Promise.all([
    readPem(files.cert),
    readPem(files.key),
    files.ca === undefined ? undefined : readAuthorities(files.ca),
  ]);
  const presented = certificatesIn(files.cert, cert, use === "node" ? "strict" : "lenient");
  const [leaf] = presented;
  const privateKey = parsed(files.key, (): KeyObject => createPrivateKey(key));
  if (!leaf.x509.checkPrivateKey(privateKey)) {
    throw unusable(files.key, `it is not the key of the certificate in ${files.cert}`);
  }
  const lapse = lapseError(leaf, nowMs, "the certificate");
  if (lapse !== undefined) throw lapse;
  checkUsage(files.cert, leaf.x509, use);
  const options: SecureContextOptions = { cert, key, minVersion: "TLSv1.2", ...(ca !== undefined && { ca: ca.pem }) };
  const context = parsed(files.cert, () => createSecureContext(options));
  const isMutual = use === "node" && ca !== undefined;
  const failure = await trialHandshake(options, context, isMutual);
  const { limit, flaw } = isMutual
    ? judgeForNodes(presented, ca.authorities, failure !== undefined, nowMs)
    : judgeForClients(presented, ca?.authorities, use, nowMs);
  const partner = isMutual ? `a node that trusts ${files.ca}` : "a client";
  return {
    options,
    context,
    leaf: leaf.x509,
    subject: subjectOf(leaf),
    fingerprint: leaf.x509.fingerprint256,
    expiry: { subject: subjectOf(limit), file: limit.file, notAfterMs: notAfterMsOf(limit) },
    caSha256: ca?.sha256,
    flaw:
      flaw ??
      (failure === undefined ? undefined : unusable(files.cert, `a handshake with ${partner} fails (${failure})`)),
  };
}

/** All nodes use the same CAs, so the trial handshake decides. The chain only explains its failure. */
function judgeForNodes(presented: Chain, authorities: Chain, hasFailed: boolean, nowMs: number): Verdict {
  const limit = limitOf(presented, authorities, nowMs);
  if (!hasFailed) return { limit, flaw: undefined };
  const chain = chainAt(presented, authorities, nowMs);
  if (!chain.some(({ x509 }) => authorities.some((one) => one.x509.raw.equals(x509.raw)))) {
    const why = `no authority of ${authorities[0].file} has signed it, so other nodes would refuse it`;
    throw unusable(presented[0].file, why);
  }
  return { limit, flaw: lapseIn(chain, nowMs) ?? missingRootOf(chain) };
}

/** The clients' own files are unknown. They are assumed to trust the public CAs and the CA file. */
function judgeForClients(
  presented: Chain,
  authorities: Chain | undefined,
  use: CertificateUse,
  nowMs: number,
): Verdict {
  const own = authorities ?? [];
  const trusted = [...publicRootsFor(chainAt(presented, own, nowMs), nowMs), ...own];
  const limit = limitOf(presented, trusted, nowMs);
  const flaw = lapseIn(chainAt(presented, trusted, nowMs), nowMs);
  if (use !== "verifying-server" || authorities === undefined) return { limit, flaw };
  return {
    limit: firstToExpire([limit, lastRootOf(authorities) ?? limit]),
    flaw: flaw ?? authoritiesFlaw(authorities, nowMs),
  };
}

/** A public chain often ends with a cross-signed copy of one of these, whose expiry then does not matter. */
function publicRootsFor(chain: Chain, nowMs: number): FiledCertificate[] {
  // Parsing all roots would block the node, so only those are parsed that contain the start of an issuer's last name.
  const names = chain.flatMap(({ x509 }) => /=([\w .-]+).*$/.exec(x509.issuer)?.[1] ?? []);
  return rootCertificates
    .map((pem) => Buffer.from(pem.replace(/-----.*-----/g, ""), "base64"))
    .filter((der) => names.some((name) => der.includes(name)))
    .map((der) => ({ x509: new X509Certificate(der), file: "the public CAs of Node.js" }))
    .filter((root) => lapseOf(root, nowMs) === undefined);
}

function checkUsage(file: string, leaf: X509Certificate, use: CertificateUse): void {
  const usages = usagesOf(leaf);
  if (usages === undefined) return;
  const server = usages.includes(SERVER_AUTH);
  if (use !== "node" && !server) throw unusable(file, "the certificate is not for servers (extended key usage)");
  if (use === "node" && !(server && usages.includes(CLIENT_AUTH))) {
    throw unusable(file, "between nodes a certificate must be for servers and for clients (extended key usage)");
  }
}

async function readAuthorities(file: string): Promise<{ pem: Buffer; authorities: Chain; sha256: string }> {
  const bytes = await readBounded(file);
  const pem = pemOf(bytes, file);
  return { pem, authorities: certificatesIn(file, pem), sha256: createHash("sha256").update(bytes).digest("hex") };
}

const readPem = async (file: string): Promise<Buffer> => pemOf(await readBounded(file), file);

async function readBounded(file: string): Promise<Buffer> {
  try {
    const handle = await open(file, "r");
    try {
      const { size } = await handle.stat();
      if (size <= TLS_FILE_BYTES_MAX) return await handle.readFile();
    } finally {
      await handle.close();
    }
  } catch (cause) {
    throw unusable(file, (cause as Error).message, cause);
  }
  throw unusable(file, `it is longer than ${TLS_FILE_BYTES_MAX} bytes`);
}
