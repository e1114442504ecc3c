import type { S3ClientResolvedConfig } from "@aws-sdk/client-s3";

type ProviderFactory = S3ClientResolvedConfig["credentialDefaultProvider"];

/** Many refused requests must not become as many requests to the service that issues the credentials. */
const RELOAD_MS_MIN = 1_000;

/**
 * Looks for credentials again after the store has rejected them. By itself, the SDK reads a credentials file only once,
 * and keeps credentials without an expiry time forever.
 */
export class ReloadingCredentials {
  readonly #newChain: ProviderFactory;
  #loadedMs: number = Number.NEGATIVE_INFINITY;
  #isRejected = false;

  constructor(newChain: ProviderFactory) {
    this.#newChain = newChain;
  }

  onRejected(): void {
    this.#isRejected = true;
  }

  readonly newProvider: ProviderFactory = (config: object) => {
    const load = () => this.#newChain({ ...config, ignoreCache: true });
    let chain = load();
    return (properties) => {
      if (this.#isRejected && performance.now() - this.#loadedMs >= RELOAD_MS_MIN) {
        chain = load();
        this.#isRejected = false;
        this.#loadedMs = performance.now();
      }
      return chain(properties);
    };
  };
}
