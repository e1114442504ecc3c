/** Explains why well-formed files would fail in a handshake. Each function returns undefined if it finds nothing. */
import type { X509Certificate } from "node:crypto";
import type { SherdError } from "../../core/base/index.ts";
import {
  type Chain,
  type FiledCertificate,
  isRoot,
  lapseOf,
  latestFirst,
  notAfterMsOf,
  subjectOf,
  topOf,
} from "./chain.ts";
import { certificatesIn, unusable } from "./pem.ts";

/** The OIDs of extended key usages. */
export const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
export const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Returns the extended key usages, or undefined if the certificate's use is unrestricted. */
export const usagesOf = (certificate: X509Certificate): readonly string[] | undefined =>
  certificate.keyUsage as string[] | undefined;

export function lapseIn(chain: Chain, nowMs: number): SherdError | undefined {
  for (const one of chain) {
    const error = lapseError(one, nowMs, `the certificate "${subjectOf(one)}"`);
    if (error !== undefined) return error;
  }
  return undefined;
}

/** If time can cure the lapse, the error's cause has OpenSSL's code for that. */
export function lapseError(certificate: FiledCertificate, nowMs: number, what: string): SherdError | undefined {
  const lapse = lapseOf(certificate, nowMs);
  if (lapse === undefined) return undefined;
  if (notAfterMsOf(certificate) <= nowMs) return unusable(certificate.file, `${what} ${lapse}`);
  const cause = Object.assign(new Error("certificate is not yet valid"), { code: "CERT_NOT_YET_VALID" });
  return unusable(certificate.file, `${what} ${lapse}. If that time has passed, this host's clock is behind`, cause);
}

/** The chain must end in the CA file. */
export function missingRootOf(chain: Chain): SherdError | undefined {
  const top = topOf(chain);
  if (isRoot(top)) return undefined;
  const issuer = (top.x509.issuer as string | undefined)?.replaceAll("\n", ", ");
  return unusable(
    top.file,
    `"${subjectOf(top)}" is not a root CA, and its issuer "${issuer}" is missing. The CA file needs the chain up to the root. All certificates under that root are then trusted, so use a root of your own if it also serves others`,
  );
}

/** Returns the root after whose expiry these CAs verify nobody. */
export const lastRootOf = (authorities: readonly FiledCertificate[]): FiledCertificate | undefined =>
  latestFirst(authorities).find(isRoot);

/** Finds out whether these CAs can verify nobody at all. */
export function authoritiesFlaw(authorities: Chain, nowMs: number): SherdError | undefined {
  if (authorities.some((one) => lapseOf(one, nowMs) === undefined && isRoot(one))) return undefined;
  const root = lastRootOf(authorities);
  return root === undefined ? missingRootOf(authorities) : lapseIn([root], nowMs);
}

interface ClientFiles<Value> {
  readonly cert?: Value;
  readonly ca?: Value;
}

/**
 * Finds what would fail with every server. A client cannot try a handshake with itself, because its CAs need not have
 * signed its own certificate. Throws SHERD_TLS_CERTIFICATE for a malformed file.
 */
export function clientFlaw(
  paths: ClientFiles<string>,
  { cert, ca }: ClientFiles<Buffer>,
  nowMs: number,
): SherdError | undefined {
  if (cert !== undefined && paths.cert !== undefined) {
    const [leaf] = certificatesIn(paths.cert, cert, "lenient");
    if (usagesOf(leaf.x509)?.includes(CLIENT_AUTH) === false)
      return unusable(leaf.file, "the certificate is not for clients (extended key usage)");
    const lapse = lapseIn([leaf], nowMs);
    if (lapse !== undefined) return lapse;
  }
  return ca === undefined || paths.ca === undefined
    ? undefined
    : authoritiesFlaw(certificatesIn(paths.ca, ca, "lenient"), nowMs);
}
