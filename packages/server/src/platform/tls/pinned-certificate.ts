import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import { certificatesIn, pemOf } from "./pem.ts";

/** A server keeps its certificate for a few seconds after a renewal, or for longer if the new files are unusable. */
const REMEMBERED_MAX = 8;

/**
 * Recognizes the servers that use a given certificate file of this host. That needs no CA, and holds whatever names the
 * certificate lists. The handshake has proved that the server has the certificate's key.
 */
export class PinnedCertificate {
  readonly file: string;
  /** The fingerprints of the certificates that the file has had, newest last. */
  #known: readonly string[] = [];

  /** Throws SHERD_TLS_CERTIFICATE. */
  constructor(file: string) {
    this.file = file;
    this.#read();
  }

  /** Returns why the server is refused, or undefined if it has the certificate. */
  check(presented: X509Certificate | undefined): Error | undefined {
    const isKnown = (): boolean => presented !== undefined && this.#known.includes(presented.fingerprint256);
    try {
      if (!isKnown()) this.#read();
    } catch (error) {
      if (error instanceof SherdError) return error;
      throw error;
    }
    return isKnown()
      ? undefined
      : new SherdError("SHERD_TLS_CERTIFICATE", `The server's certificate is not the one in ${this.file}.`);
  }

  #read(): void {
    let bytes: Buffer;
    try {
      bytes = readFileSync(this.file);
    } catch (cause) {
      throw new SherdError("SHERD_TLS_CERTIFICATE", `${this.file}: ${(cause as Error).message}.`, { cause });
    }
    const { fingerprint256 } = certificatesIn(this.file, pemOf(bytes, this.file), "lenient")[0].x509;
    this.#known = [...this.#known.filter((one) => one !== fingerprint256), fingerprint256].slice(-REMEMBERED_MAX);
  }
}
