/** Receives the name of a closed resource and the time that closing it took. */
export type OnClosed = (what: string, ms: number) => void;

interface Closer {
  readonly what: string;
  readonly close: () => Promise<void> | void;
}

/** Collects opened resources and closes them in reverse order, when a node stops or when its start fails partway. */
export class CleanupStack {
  readonly #closers: Closer[] = [];
  readonly #onClosed: OnClosed;
  #closing: { readonly what: string; readonly sinceMs: number } | undefined;

  constructor(onClosed: OnClosed = () => {}) {
    this.#onClosed = onClosed;
  }

  /** `close` is called once, after all resources added later have closed. `what` names the resource in messages. */
  add(what: string, close: Closer["close"]): void {
    this.#closers.push({ what, close });
  }

  /** Describes the resource that is being closed, for timeout messages: `the store has been closing for 9204 ms`. */
  get closing(): string | undefined {
    if (this.#closing === undefined) return undefined;
    const { what, sinceMs } = this.#closing;
    return `${what} has been closing for ${Math.round(performance.now() - sinceMs)} ms`;
  }

  /** Closes all resources even if some fail, and then throws the first failure. */
  async close(): Promise<void> {
    const failures: unknown[] = [];
    for (let closer = this.#closers.pop(); closer !== undefined; closer = this.#closers.pop()) {
      const { what } = closer;
      const sinceMs = performance.now();
      this.#closing = { what, sinceMs };
      try {
        await closer.close();
      } catch (error) {
        failures.push(error);
      }
      this.#onClosed(what, performance.now() - sinceMs);
    }
    this.#closing = undefined;
    if (failures.length > 0) throw failures[0];
  }
}
