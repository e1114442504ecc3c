/** Keys and X.509 certificates. */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate as NodeCertificate,
  webcrypto,
} from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { invalid } from "./names.ts";

const DAY_MS = 86_400_000;
export const CERTIFICATE_MS: number = 365 * DAY_MS;
const AUTHORITY_MS = 10 * CERTIFICATE_MS;
/** A host whose clock is behind by less than this accepts a new certificate. */
const BACKDATE_MS = DAY_MS;
const CURVE = "prime256v1";
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

/** The text of a PEM file, and its path for errors. */
export interface PemFile {
  readonly path: string;
  readonly text: string;
}

export interface Subject {
  readonly name: string;
  /** The names and addresses of a node. Without them, the certificate is a client's, which the peer port rejects. */
  readonly hosts?: readonly string[];
}

export const newKey = (): string =>
  generateKeyPairSync("ec", { namedCurve: CURVE }).privateKey.export({ type: "pkcs8", format: "pem" }).toString();

function parsed<T>({ path, text }: PemFile, what: string, parse: (text: string) => T): T {
  try {
    return parse(text);
  } catch (error) {
    throw invalid(`${path} is not ${what} in PEM format (${(error as Error).message}). Restore it from a copy.`);
  }
}

const keyOf = (file: PemFile): KeyObject => parsed(file, "an unencrypted private key", createPrivateKey);
const publicKeyOf = (key: KeyObject): x509.PublicKey =>
  new x509.PublicKey(createPublicKey(key).export({ type: "spki", format: "der" }));

async function sign(
  key: KeyObject,
  fields: Pick<x509.X509CertificateCreateWithKeyParams, "subject" | "issuer" | "extensions"> & {
    readonly publicKey: x509.PublicKey;
  },
  nowMs: number,
  lifetimeMs: number,
): Promise<string> {
  const der = key.export({ type: "pkcs8", format: "der" });
  const certificate = await x509.X509CertificateGenerator.create({
    ...fields,
    notBefore: new Date(nowMs - BACKDATE_MS),
    notAfter: new Date(nowMs + lifetimeMs),
    signingAlgorithm: ALGORITHM,
    signingKey: await webcrypto.subtle.importKey("pkcs8", der, ALGORITHM, false, ["sign"]),
  });
  return `${certificate.toString("pem")}\n`;
}

async function selfSigned(key: KeyObject, subject: x509.Name, nowMs: number): Promise<string> {
  const publicKey = publicKeyOf(key);
  const extensions = [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  return sign(key, { subject, issuer: subject, publicKey, extensions }, nowMs, AUTHORITY_MS);
}

const commonName = (name: string): x509.Name => new x509.Name([{ CN: [{ utf8String: name }] }]);

/** Returns the certificate of a new CA. */
export const newAuthority = (key: PemFile, name: string, nowMs: number): Promise<string> =>
  selfSigned(keyOf(key), commonName(name), nowMs);

/** A CA whose certificate is the first in its file. Other CAs may follow it there. */
export class Authority {
  readonly #key: KeyObject;
  readonly #certificate: x509.X509Certificate;
  readonly #text: string;

  /** Throws SHERD_CONFIG_INVALID. */
  constructor(key: PemFile, certificates: PemFile) {
    this.#key = keyOf(key);
    const first = parsed(certificates, "a certificate", (text) => new NodeCertificate(text));
    if (!first.checkPrivateKey(this.#key))
      throw invalid(`The first certificate in ${certificates.path} does not belong to ${key.path}.`);
    if (this.#key.asymmetricKeyDetails?.namedCurve !== CURVE) throw invalid(`${key.path} must be a P-256 key.`);
    this.#certificate = new x509.X509Certificate(first.raw);
    this.#text = certificates.text;
  }

  /**
   * Returns the CA file with a renewed certificate, if the present one would not outlast two more renewals. The key and
   * the name stay, so both certificates verify the same nodes and clients, and the hosts can be updated in any order.
   */
  async renewalIfDue(nowMs: number): Promise<string | undefined> {
    if (this.#certificate.notAfter.getTime() > nowMs + 2 * CERTIFICATE_MS) return undefined;
    const renewed = await selfSigned(this.#key, this.#certificate.subjectName, nowMs);
    return this.#text.replace(/-----BEGIN CERTIFICATE-----[^]*?-----END CERTIFICATE-----\n?/, renewed);
  }

  hasIssued(certificate: PemFile): boolean {
    return parsed(certificate, "a certificate", (text) => new NodeCertificate(text)).verify(createPublicKey(this.#key));
  }

  async issue({ name, hosts }: Subject, key: PemFile, nowMs: number): Promise<string> {
    const publicKey = publicKeyOf(keyOf(key));
    const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
    const extensions: x509.Extension[] = [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(hosts === undefined ? [clientAuth] : [serverAuth, clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(this.#certificate.publicKey),
    ];
    if (hosts !== undefined) {
      const names = hosts.map((value) => ({ type: isIP(value) === 0 ? x509.DNS : x509.IP, value }) as const);
      extensions.push(new x509.SubjectAlternativeNameExtension(names));
    }
    const fields = { subject: commonName(name), issuer: this.#certificate.subjectName, publicKey, extensions };
    return sign(this.#key, fields, nowMs, CERTIFICATE_MS);
  }
}
