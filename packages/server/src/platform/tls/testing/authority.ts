/** Generates certificates for tests on demand. */
import { createPublicKey } from "node:crypto";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generate } from "selfsigned";
import { onTestFinished } from "vitest";
import type { TlsFiles } from "../certificate.ts";

const DAY_MS = 86_400_000;

interface Pair {
  readonly cert: string;
  readonly key: string;
}

export interface IssuedFiles extends TlsFiles {
  readonly ca: string;
}

export interface IssueOptions {
  /** The extended key usage. `none` omits the extension. Defaults to both usages. */
  readonly usage?: "both" | "client" | "server" | "none";
  /** Default: from yesterday, for 60 days. */
  readonly notBeforeMs?: number;
  readonly notAfterMs?: number;
  /** Names and addresses besides 127.0.0.1 and localhost. */
  readonly hosts?: readonly string[];
  /** If false, the subject is empty, and the certificate has only alternative names. */
  readonly hasSubject?: boolean;
}

interface AuthorityOptions {
  /** Default: in a year. */
  readonly notAfterMs?: number;
  /** Reuses the key of that CA, to renew or cross-sign it. */
  readonly keyOf?: TestAuthority;
  /** Restricts all certificates below the CA. */
  readonly usage?: "client" | "server";
}

/** A CA with its own directory, which is removed after the test. */
export class TestAuthority {
  readonly directory: string;
  /** PEM file of its certificate. */
  readonly ca: string;
  readonly key: string;
  readonly #pair: Pair;

  private constructor(directory: string, pair: Pair) {
    this.directory = directory;
    this.#pair = pair;
    this.ca = this.write("ca.pem", pair.cert);
    this.key = this.write("ca.key", pair.key);
  }

  /** The same, as text. */
  get text(): string {
    return `${this.#pair.cert.trimEnd()}\n`;
  }

  /** `parent` is the CA that signs this one. Without it, the CA is self-signed. */
  static async create(
    name = "test authority",
    parent?: TestAuthority,
    options: AuthorityOptions = {},
  ): Promise<TestAuthority> {
    const { notAfterMs = Date.now() + 365 * DAY_MS, keyOf, usage } = options;
    const pairOf = (privateKey: string) => ({
      privateKey,
      publicKey: createPublicKey(privateKey).export({ type: "spki", format: "pem" }).toString(),
    });
    const made = await generate([{ name: "commonName", value: name }], {
      keyType: "ec",
      algorithm: "sha256",
      ...(parent !== undefined && { ca: parent.#pair }),
      ...(keyOf !== undefined && { keyPair: pairOf(keyOf.#pair.key) }),
      notBeforeDate: new Date(Date.now() - 30 * DAY_MS),
      notAfterDate: new Date(notAfterMs),
      extensions: [
        ...(usage === undefined
          ? []
          : [{ name: "extKeyUsage" as const, serverAuth: usage === "server", clientAuth: usage === "client" }]),
        { name: "basicConstraints", cA: true, critical: true },
        { name: "keyUsage", digitalSignature: true, keyCertSign: true, cRLSign: true, critical: true },
      ],
    });
    const directory = mkdtempSync(join(tmpdir(), "sherd-tls-"));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
    return new TestAuthority(directory, { cert: made.cert, key: made.private });
  }

  async make(name: string, options: IssueOptions = {}): Promise<Pair> {
    const { usage = "both", hosts = [], hasSubject = true } = options;
    const now = Date.now();
    const made = await generate(hasSubject ? [{ name: "commonName", value: name }] : [], {
      keyType: "ec",
      algorithm: "sha256",
      ca: this.#pair,
      notBeforeDate: new Date(options.notBeforeMs ?? now - DAY_MS),
      notAfterDate: new Date(options.notAfterMs ?? now + 60 * DAY_MS),
      extensions: [
        ...(usage === "none"
          ? []
          : [{ name: "extKeyUsage" as const, serverAuth: usage !== "client", clientAuth: usage !== "server" }]),
        {
          name: "subjectAltName",
          altNames: [
            { type: 7, ip: "127.0.0.1" },
            { type: 2, value: "localhost" },
            ...hosts.map((value) =>
              isIP(value) === 0 ? { type: 2 as const, value } : { type: 7 as const, ip: value },
            ),
          ],
        },
      ],
    });
    return { cert: made.cert, key: made.private };
  }

  /** Makes a certificate and writes it beside the authority's. */
  async issue(name: string, options: IssueOptions = {}): Promise<IssuedFiles> {
    const files = { cert: join(this.directory, `${name}.pem`), key: join(this.directory, `${name}.key`), ca: this.ca };
    await this.replace(files, name, options);
    return files;
  }

  /** Replaces the certificate of that name with a new one, each file atomically. */
  async replace(files: TlsFiles, name: string, options: IssueOptions = {}): Promise<void> {
    const { cert, key } = await this.make(name, options);
    for (const [path, text] of [
      [files.cert, cert],
      [files.key, key],
    ] as const) {
      writeFileSync(`${path}.new`, text);
      renameSync(`${path}.new`, path);
    }
  }

  write(name: string, text: string | Uint8Array): string {
    const path = join(this.directory, name);
    writeFileSync(path, text);
    return path;
  }
}
