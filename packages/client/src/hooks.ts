import type { ClientError } from "./errors.ts";

/** Attributes that follow OpenTelemetry's semantic conventions for databases. They can be set on a span unchanged. */
export type Attributes = Readonly<Record<string, string | number>>;

/** Describes a completed call. */
export interface CallEnd {
  /** The error with which the call failed, or undefined if it succeeded. */
  readonly error: ClientError | undefined;
  /** `server.address` and `server.port` of the node that received the last attempt, and `error.type` on failure. */
  readonly attributes: Attributes;
  /** How many times the command was sent. It is 0 if the call failed before it was sent. */
  readonly attempts: number;
}

/**
 * Callbacks for tracing and metrics. The README has an example for OpenTelemetry.
 *
 * @example
 * ```ts
 * const hooks: Hooks = {
 *   onCall(name) {
 *     const startedMs = performance.now();
 *     return ({ error }) => console.log(name, performance.now() - startedMs, error?.code);
 *   },
 * };
 * const client = await connect({ addresses: ["127.0.0.1:7379"], hooks });
 * ```
 */
export interface Hooks {
  /**
   * Called synchronously at the start of each call to a shard, so a span started here is a child of the caller's span.
   * The returned function is called when the call completes. Neither function may throw.
   *
   * `name` is the command name. `attributes` contains `db.system.name` and `db.operation.name`.
   */
  readonly onCall?: (name: string, attributes: Attributes) => ((end: CallEnd) => void) | undefined;
}
