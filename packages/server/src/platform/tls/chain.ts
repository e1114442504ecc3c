/**
 * Finds the chain that OpenSSL builds for a certificate, and when it stops being valid. Node exposes neither the verified
 * chain nor verification at another time. Nothing here grants trust: only handshakes do.
 */
import type { X509Certificate } from "node:crypto";

export interface FiledCertificate {
  readonly x509: X509Certificate;
  readonly file: string;
}

/** A certificate, followed by others that may lead to a root. */
export type Chain = readonly [FiledCertificate, ...FiledCertificate[]];

export const notAfterMsOf = ({ x509 }: FiledCertificate): number => Date.parse(x509.validTo);

/** Returns the subject or, if that is empty, the alternative names. */
export function subjectOf({ x509 }: FiledCertificate): string {
  // An empty subject is "" in Node 26 and, despite its declared type, undefined in Node 20.
  const subject = x509.subject as string | undefined;
  return subject ? subject.replaceAll("\n", ", ") : (x509.subjectAltName ?? "");
}

/** Says why a certificate is not valid at that time, if it is not. */
export function lapseOf(certificate: FiledCertificate, timeMs: number): string | undefined {
  const { validFrom, validTo } = certificate.x509;
  if (notAfterMsOf(certificate) <= timeMs) return `expired on ${validTo}`;
  return Date.parse(validFrom) > timeMs ? `is not valid before ${validFrom}` : undefined;
}

export const isRoot = ({ x509 }: FiledCertificate): boolean =>
  x509.subject === x509.issuer && x509.verify(x509.publicKey);

export const topOf = (chain: Chain): FiledCertificate => chain.at(-1) ?? chain[0];

export const firstToExpire = (chain: Chain): FiledCertificate =>
  chain.reduce((first, next) => (notAfterMsOf(next) < notAfterMsOf(first) ? next : first));

export const latestFirst = (certificates: readonly FiledCertificate[]): FiledCertificate[] =>
  certificates.toSorted((left, right) => notAfterMsOf(right) - notAfterMsOf(left));

/**
 * Like OpenSSL, it prefers a trusted issuer to a presented one even if it has expired, never returns from the trusted
 * certificates to the presented ones, takes the first issuer that is valid at that time, and does not backtrack.
 */
export function chainAt(presented: Chain, trusted: readonly FiledCertificate[], timeMs: number): Chain {
  const chain: [FiledCertificate, ...FiledCertificate[]] = [presented[0]];
  const issuerAmong = (candidates: readonly FiledCertificate[]): FiledCertificate | undefined => {
    const { x509 } = topOf(chain);
    const issuers = candidates.filter(
      (by) => !chain.includes(by) && x509.checkIssued(by.x509) && x509.verify(by.x509.publicKey),
    );
    return issuers.find((by) => lapseOf(by, timeMs) === undefined) ?? latestFirst(issuers)[0];
  };
  while (!isRoot(topOf(chain))) {
    const issuer = issuerAmong(trusted) ?? (trusted.includes(topOf(chain)) ? undefined : issuerAmong(presented));
    if (issuer === undefined) break;
    chain.push(issuer);
  }
  return chain;
}

/** Returns the certificate whose expiry ends the chain. A CA does not end it if a renewed copy then takes its place. */
export function limitOf(presented: Chain, trusted: readonly FiledCertificate[], nowMs: number): FiledCertificate {
  const isAnchored = (chain: Chain): boolean => trusted.includes(topOf(chain)) && isRoot(topOf(chain));
  for (let chain = chainAt(presented, trusted, nowMs); ; ) {
    const first = firstToExpire(chain);
    const endMs = Math.max(nowMs, notAfterMsOf(first));
    const next = chainAt(presented, trusted, endMs);
    const isValid = next.every((one) => notAfterMsOf(one) > endMs && lapseOf(one, endMs) === undefined);
    if (!isValid || (isAnchored(chain) && !isAnchored(next))) return first;
    chain = next;
  }
}
