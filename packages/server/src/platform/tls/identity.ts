import { stat } from "node:fs/promises";
import { SherdError } from "../../core/base/index.ts";
import { type Certificate, type CertificateUse, readCertificate, type TlsFiles } from "./certificate.ts";
import { TLS_CHECK_MS, TLS_EXPIRY_WARN_AGAIN_MS, TLS_EXPIRY_WARN_MS } from "./limits.ts";

export type TlsLog = (level: "info" | "warn" | "error", message: string, fields: Record<string, unknown>) => void;

export interface TlsIdentityOptions {
  readonly files: TlsFiles;
  readonly use: CertificateUse;
  /** What uses the certificate, for log messages: `client ports` or `peer port`. */
  readonly name: string;
  readonly log: TlsLog;
  /**
   * Set if a flaw may be harmless: clients can have other CAs than assumed, and a single node has no peers. Flawed files
   * are then accepted at the start, and in place of files that are flawed or have expired.
   */
  readonly toleratesFlaws?: boolean;
  /** The interval between checks for changed files. Defaults to TLS_CHECK_MS. */
  readonly checkMs?: number;
  /** The wall clock against which validity periods are checked. */
  readonly nowMs?: () => number;
}

/** The state of a certificate, for the status and metrics. */
export interface CertificateFacts extends Pick<Certificate, "expiry" | "caSha256"> {
  readonly subject: string;
  readonly fingerprint: string;
  /** The time of `expiry`. */
  readonly notAfterMs: number;
  /** Set if `expiry` is near or has passed. */
  readonly expiryWarning: { readonly hasExpired: boolean; readonly text: string } | undefined;
  /** Set if the files on disk have been refused, or are in use despite a flaw. */
  readonly filesWarning: string | undefined;
  /** Successful reloads since the process started. */
  readonly reloads: number;
  /** Reloads that failed because the files were unusable. */
  readonly failedReloads: number;
  readonly handshakes: number;
  readonly failedHandshakes: number;
  readonly handshakesInFlight: number;
}

/** A certificate that this node presents, with the CAs that verify others. It is reloaded when its files change. */
export class TlsIdentity {
  readonly name: string;
  readonly log: TlsLog;
  /** Updated by the servers that use this identity. Their handshakes in flight share one limit. */
  readonly counts: { handshakes: number; failedHandshakes: number; handshakesInFlight: number } = {
    handshakes: 0,
    failedHandshakes: 0,
    handshakesInFlight: 0,
  };
  /** Handshakes in flight by remote address, each of which may use half of that limit. */
  readonly inFlightByAddress: Map<string, number> = new Map();
  /** The open connections that those servers have accepted, and whose handshakes have completed. */
  connections = 0;
  readonly #files: TlsFiles;
  readonly #use: CertificateUse;
  readonly #toleratesFlaws: boolean;
  readonly #nowMs: () => number;
  readonly #listeners = new Set<(certificate: Certificate) => void>();
  readonly #timer: NodeJS.Timeout;
  #certificate: Certificate;
  /** The signature of the files at the last attempt to read them, successful or not. */
  #signature: string;
  /** The error of that attempt, if it failed. */
  #failure: string | undefined;
  #reading: Promise<void> | undefined;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #reloads = 0;
  #failedReloads = 0;

  /** Rejects with SHERD_TLS_CERTIFICATE. */
  static async open(options: TlsIdentityOptions): Promise<TlsIdentity> {
    const signature = await signatureOf(options.files);
    const certificate = await readCertificate(options.files, options.use, (options.nowMs ?? Date.now)());
    if (certificate.flaw !== undefined && options.toleratesFlaws !== true) throw certificate.flaw;
    return new TlsIdentity(options, certificate, signature);
  }

  private constructor(options: TlsIdentityOptions, certificate: Certificate, signature: string) {
    this.name = options.name;
    this.log = options.log;
    this.#files = options.files;
    this.#use = options.use;
    this.#toleratesFlaws = options.toleratesFlaws === true;
    this.#nowMs = options.nowMs ?? Date.now;
    this.#certificate = certificate;
    this.#signature = signature;
    this.#say("TLS certificate loaded");
    this.#warnOfExpiry();
    // Only polling works for every source of files: mounted volumes, for example, swap a directory behind a symlink.
    this.#timer = setInterval(() => void this.check(), options.checkMs ?? TLS_CHECK_MS).unref();
  }

  /** The current certificate. */
  get certificate(): Certificate {
    return this.#certificate;
  }

  get facts(): CertificateFacts {
    const { subject, fingerprint, expiry, caSha256 } = this.#certificate;
    return {
      subject,
      fingerprint,
      expiry,
      notAfterMs: expiry.notAfterMs,
      caSha256,
      expiryWarning: this.#expiryWarning(),
      filesWarning: this.#filesWarning(),
      reloads: this.#reloads,
      failedReloads: this.#failedReloads,
      ...this.counts,
    };
  }

  /** Calls `listener` with each newly loaded certificate. Returns a function that unsubscribes. */
  onChange(listener: (certificate: Certificate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Reloads the files if they have changed, or if the last attempt failed. Unchanged files can become usable, for
   * example when the certificate's validity period begins or when the files' permissions are corrected.
   */
  async check(): Promise<void> {
    this.#warnOfExpiry();
    if ((await signatureOf(this.#files)) !== this.#signature) await this.reload();
    else {
      const known = this.#failure ?? this.#certificate.flaw?.detail;
      if (known !== undefined) await this.#queueRead(known);
    }
  }

  /** Reloads the files. If they are unusable, the error is logged and the current certificate stays. */
  reload(): Promise<void> {
    return this.#queueRead(undefined);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#listeners.clear();
  }

  /** Queues the read behind one in progress, which may have read the files before the latest change. */
  #queueRead(knownFailure: string | undefined): Promise<void> {
    const before = this.#reading ?? Promise.resolve();
    const reading = before.then(() => this.#read(knownFailure));
    this.#reading = reading;
    return reading;
  }

  /** An error with the detail `knownFailure` has already been reported, and is neither logged nor counted again. */
  async #read(knownFailure: string | undefined): Promise<void> {
    const signature = this.#signature;
    // Take the signature first, so that the next check detects a change made during the read.
    this.#signature = await signatureOf(this.#files);
    let certificate: Certificate;
    try {
      certificate = await readCertificate(this.#files, this.#use, this.#nowMs());
      if (certificate.flaw !== undefined && !this.#acceptsFlaw()) throw certificate.flaw;
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      this.#failure = error.detail;
      if (error.detail === knownFailure) return;
      this.#failedReloads += 1;
      this.log("error", `TLS certificate of the ${this.name} not replaced: ${error.message}`, {
        code: error.code,
        inForce: this.#certificate.fingerprint,
      });
      return;
    }
    const isRepeated = this.#failure === undefined && knownFailure !== undefined && signature === this.#signature;
    if (isRepeated && certificate.flaw?.detail === knownFailure) return;
    this.#failure = undefined;
    this.#certificate = certificate;
    this.#reloads += 1;
    this.#warnedMs = Number.NEGATIVE_INFINITY;
    this.#say("TLS certificate replaced");
    this.#warnOfExpiry();
    for (const listener of this.#listeners) listener(certificate);
  }

  #acceptsFlaw(): boolean {
    const { flaw, expiry } = this.#certificate;
    return this.#toleratesFlaws && (flaw !== undefined || expiry.notAfterMs <= this.#nowMs());
  }

  #say(what: string): void {
    const { subject, fingerprint, expiry, caSha256 } = this.#certificate;
    const notAfter = new Date(expiry.notAfterMs).toISOString();
    const fields = { subject, fingerprint, notAfter, expiresFirst: expiry.subject, caSha256 };
    this.log("info", `${what} (${this.name}), valid until ${notAfter}`, fields);
    const warning = this.#filesWarning();
    if (warning !== undefined) this.log("warn", warning, { code: "SHERD_TLS_CERTIFICATE" });
  }

  #filesWarning(): string | undefined {
    if (this.#failure !== undefined)
      return `the new TLS files of the ${this.name} are refused, so correct them before a restart: ${this.#failure}`;
    const { flaw } = this.#certificate;
    return flaw && `handshakes on the ${this.name} may fail: ${flaw.detail}`;
  }

  #expiryWarning(): CertificateFacts["expiryWarning"] {
    const { subject, file, notAfterMs } = this.#certificate.expiry;
    const leftMs = notAfterMs - this.#nowMs();
    if (leftMs > TLS_EXPIRY_WARN_MS) return undefined;
    const state = leftMs > 0 ? "expires soon" : "has expired: handshakes fail";
    const which = `"${subject}" in ${file} is valid until ${new Date(notAfterMs).toISOString()}`;
    return { hasExpired: leftMs <= 0, text: `the TLS certificate of the ${this.name} ${state}: ${which}` };
  }

  #warnOfExpiry(): void {
    const [nowMs, warning] = [this.#nowMs(), this.#expiryWarning()];
    if (warning === undefined || nowMs - this.#warnedMs < TLS_EXPIRY_WARN_AGAIN_MS) return;
    this.#warnedMs = nowMs;
    const notAfter = new Date(this.#certificate.expiry.notAfterMs).toISOString();
    this.log(warning.hasExpired ? "error" : "warn", warning.text, { notAfter });
  }
}

/** Returns a signature that changes when a file is written, replaced, removed or relinked. */
async function signatureOf({ cert, key, ca }: TlsFiles): Promise<string> {
  const files = ca === undefined ? [cert, key] : [cert, key, ca];
  const parts = await Promise.all(
    files.map(async (file) => {
      try {
        const { ino, size, mtimeNs } = await stat(file, { bigint: true });
        return `${ino}:${size}:${mtimeNs}`;
      } catch (error) {
        // The attempt to read the file reports the error.
        return `${(error as NodeJS.ErrnoException).code}`;
      }
    }),
  );
  return parts.join(" ");
}
