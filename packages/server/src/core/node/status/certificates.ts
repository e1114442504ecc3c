/** The TLS files that a node uses for one kind of port. */
export interface CertificateStatus {
  readonly ports: "clients" | "peers";
  /** The certificate that expires first in the chain in use. It may be a CA's. */
  readonly expiry: { readonly subject: string; readonly file: string; readonly notAfterMs: number };
  /** The SHA-256 of the CA file in use, as `sha256sum` prints it. */
  readonly caSha256?: string | undefined;
}
