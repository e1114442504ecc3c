/** A proxy reconnects within milliseconds, so this is enough even if the default `maxclients` are closed at once. */
const TOKENS_MAX = 16_384;

/**
 * The tokens (SHERD.VIA) of the connections that this node has recently closed on purpose, as for CLIENT KILL or a
 * timeout. A proxy hides any other loss of a connection, but must pass these on to its client.
 */
export class ClosedProxied {
  readonly #tokens: Set<string> = new Set();

  add(token: string | undefined): void {
    if (token === undefined) return;
    this.#tokens.add(token);
    if (this.#tokens.size > TOKENS_MAX) this.#tokens.delete(this.#tokens.values().next().value as string);
  }

  has(token: string): boolean {
    return this.#tokens.has(token);
  }
}
