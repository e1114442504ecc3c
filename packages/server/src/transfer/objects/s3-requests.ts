import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { S3Client } from "@aws-sdk/client-s3";
import { SherdError } from "../../core/base/index.ts";
import { HttpProxies } from "./http-proxy.ts";
import { ReloadingCredentials } from "./s3-credentials.ts";
import { encryptionOf, type S3Encryption } from "./s3-encryption.ts";

export interface S3Timeouts {
  /** An attempt fails after this long without progress. */
  readonly idleMs: number;
  /** No attempt begins later than this after the first failure. */
  readonly retryMs: number;
}

const TIMEOUTS: S3Timeouts = { idleMs: 20_000, retryMs: 15_000 };
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 2_000;
/** Amazon S3 redirects from this region to that of the bucket, and most other stores accept it. */
const DEFAULT_REGION = "us-east-1";
const NETWORK_ERRORS = /^E(CONN\w+|PIPE|TIMEDOUT|NOTFOUND|AI_AGAIN|(HOST|NET)(UNREACH|DOWN)|ADDRNOTAVAIL|[MN]FILE)$/;
/** These errors come without a status, or with one that does not show that they are temporary. */
const TEMPORARY_ERRORS = new Set([
  // The SDK's own timeout for fetching credentials has this name.
  "AbortError",
  "BadDigest",
  "ConditionalRequestConflict",
  "IDPCommunicationErrorException",
  "IncompleteBody",
  "InternalError",
  "OperationAborted",
  "RequestTimeout",
  "SlowDown",
  "Throttling",
  "TimeoutError",
]);
/** The next attempt has new credentials, or a time that the SDK has corrected by the store's clock. */
const EXPIRY_ERRORS = new Set([
  "ExpiredToken",
  "ExpiredTokenException",
  "RequestExpired",
  "RequestTimeTooSkewed",
  "TokenRefreshRequired",
]);
/** These mean a wrong configuration at the start. After a request has succeeded, they mean that a key is being rotated. */
const CREDENTIAL_ERRORS = new Set([
  "CredentialsProviderError",
  "InvalidAccessKeyId",
  "InvalidClientTokenId",
  "InvalidIdentityTokenException",
  "InvalidToken",
  "SignatureDoesNotMatch",
  "Unauthorized",
]);
const CREDENTIALS_ADVICE =
  "Check the credentials and this host's clock. A credentials file is read again, but new environment variables need a restart (docs/run/object-storage.md).";

export interface S3Address {
  readonly Bucket: string;
  readonly Key: string;
}

/** One attempt at a request. It also serves as the options of the SDK's `send`. */
export interface Attempt {
  readonly abortSignal: AbortSignal;
  /** Restarts the timeout. */
  onProgress(): void;
}

interface SdkError extends Error {
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean };
}

const isDenied = ({ $metadata }: SdkError): boolean => [401, 403].includes($metadata?.httpStatusCode ?? 0);

/** While this host's clock is wrong, the SDK sets its flag on every error, even on that for a missing object. */
const isExpired = (error: SdkError): boolean =>
  EXPIRY_ERRORS.has(error.name) || (isDenied(error) && error.$metadata?.clockSkewCorrected === true);

/** ENOENT comes from the token file of a web identity. */
const isAboutCredentials = (error: SdkError): boolean =>
  isExpired(error) || CREDENTIAL_ERRORS.has(error.name) || error.code === "ENOENT";

export const urlOf = ({ Bucket, Key }: S3Address): string => `s3://${Bucket}/${Key}`;

/** Returns S3's HTTP status and error code from an error of `S3Requests.run`. */
export function replyOf(error: unknown): { readonly status: number | undefined; readonly code: string | undefined } {
  const cause = (error as Error).cause as SdkError | undefined;
  return { status: cause?.$metadata?.httpStatusCode, code: cause?.name };
}

/**
 * Runs requests with timeouts and retries. The SDK's own retries are off, because they cover neither the body of a
 * reply nor a conflict between conditional writes.
 */
export class S3Requests {
  readonly encryption: S3Encryption;
  readonly #client: S3Client;
  readonly #credentials: ReloadingCredentials;
  readonly #proxies: HttpProxies;
  readonly #timeouts: S3Timeouts;
  readonly #closing = new AbortController();
  #hasSucceeded = false;

  private constructor(
    client: S3Client,
    credentials: ReloadingCredentials,
    proxies: HttpProxies,
    timeouts: S3Timeouts,
    encryption: S3Encryption,
  ) {
    this.encryption = encryption;
    this.#credentials = credentials;
    this.#proxies = proxies;
    this.#client = client;
    this.#timeouts = timeouts;
    setMaxListeners(0, this.#closing.signal);
  }

  /** The SDK finds the endpoint, the region and the credentials in the environment and in the AWS profile. */
  static async open(timeouts: S3Timeouts = TIMEOUTS): Promise<S3Requests> {
    const encryption = encryptionOf(process.env);
    const proxies = new HttpProxies(process.env, timeouts.idleMs);
    // The warning is about later versions of the SDK, and not about the one in the bundle.
    process.env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] = "true";
    // The AWS command line reads the second variable too, but the SDK does not.
    const named = process.env["AWS_REGION"] || process.env["AWS_DEFAULT_REGION"];
    const defaults = new S3Client(named ? { region: named } : {}).config;
    const region = await defaults.region().catch((cause: Error) => {
      if (cause.message === "Region is missing") return DEFAULT_REGION;
      throw new SherdError("SHERD_STORAGE_REFUSED", `The AWS region is invalid: ${cause.message}`, { cause });
    });
    const allowsPathStyle = process.env["AWS_S3_FORCE_PATH_STYLE"] !== "false";
    const credentials = new ReloadingCredentials(defaults.credentialDefaultProvider);
    const client = new S3Client({
      region,
      credentialDefaultProvider: credentials.newProvider,
      // The SDK also uses it to assume a role, but asks the metadata services of instances and containers directly.
      requestHandler: proxies.agents,
      // http-proxy-agent garbles a request with an Expect header. With our agents, the SDK would not wait for its reply.
      ...(proxies.agents.httpAgent && { expectContinueHeader: false }),
      followRegionRedirects: true,
      maxAttempts: 1,
      // Several other stores reject the SDK's default checksums. Uploads carry Content-MD5 instead.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      // A self-hosted store rarely has a DNS name for each bucket.
      endpointProvider: (parameters, context) =>
        defaults.endpointProvider(
          { ...parameters, ForcePathStyle: allowsPathStyle && parameters.Endpoint !== undefined },
          context,
        ),
    });
    return new S3Requests(client, credentials, proxies, timeouts, encryption);
  }

  /** `request` must be safe to repeat. `extraMs` extends the timeout of a request whose progress cannot be seen. */
  async run<T>(at: S3Address, request: (client: S3Client, attempt: Attempt) => Promise<T>, extraMs = 0): Promise<T> {
    let deadlineMs: number | undefined;
    for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
      try {
        const result = await this.#attempt(request, this.#timeouts.idleMs + extraMs);
        this.#hasSucceeded = true;
        return result;
      } catch (thrown) {
        const cause = thrown as SdkError;
        if (isDenied(cause) || isAboutCredentials(cause)) this.#credentials.onRejected();
        const error = this.#errorOf(at, cause);
        const mayPass = error.code === "SHERD_STORAGE_UNAVAILABLE" || isExpired(cause);
        deadlineMs ??= performance.now() + this.#timeouts.retryMs;
        if (!mayPass || performance.now() + backoffMs > deadlineMs) throw error;
      }
      await sleep((backoffMs * (1 + Math.random())) / 2);
    }
  }

  close(): void {
    this.#closing.abort();
    this.#client.destroy();
    this.#proxies.close();
  }

  async #attempt<T>(request: (client: S3Client, attempt: Attempt) => Promise<T>, timeoutMs: number): Promise<T> {
    this.#closing.signal.throwIfAborted();
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    const timer = setTimeout(abort, timeoutMs);
    this.#closing.signal.addEventListener("abort", abort);
    try {
      // The SDK ignores the signal while it fetches credentials, so the signal itself ends the wait.
      return await new Promise<T>((resolve, reject) => {
        controller.signal.addEventListener("abort", () =>
          reject(new DOMException(`there was no reply for ${Math.round(timeoutMs / 1000)} s`, "TimeoutError")),
        );
        const attempt = { abortSignal: controller.signal, onProgress: () => void timer.refresh() };
        request(this.#client, attempt).then(resolve, reject);
      });
    } finally {
      clearTimeout(timer);
      this.#closing.signal.removeEventListener("abort", abort);
    }
  }

  #errorOf(at: S3Address, cause: SdkError): SherdError {
    if (this.#closing.signal.aborted)
      return new SherdError("SHERD_INTERRUPTED", `The access to ${urlOf(at)} was stopped.`);
    const status = cause.$metadata?.httpStatusCode;
    const isTemporary =
      (status !== undefined && (status === 408 || status === 429 || (status >= 500 && status !== 501))) ||
      // S3 may send invalid XML after it has sent this status.
      status === 200 ||
      TEMPORARY_ERRORS.has(cause.name) ||
      NETWORK_ERRORS.test(cause.code ?? "") ||
      // Credentials that have worked before could not be renewed.
      (this.#hasSucceeded && isAboutCredentials(cause));
    const message = (cause.message || (cause.code ?? cause.name)).replace(/\.?(\n.*)?$/s, "");
    const route = this.#proxies.latest === undefined ? "" : `, through the HTTP proxy ${this.#proxies.latest}`;
    const detail = `${urlOf(at)}${route}: ${message}${status === undefined ? "" : ` (${cause.name}, HTTP ${status})`}.`;
    const options = { cause, advice: isAboutCredentials(cause) ? CREDENTIALS_ADVICE : undefined };
    return new SherdError(isTemporary ? "SHERD_STORAGE_UNAVAILABLE" : "SHERD_STORAGE_REFUSED", detail, options);
  }
}
