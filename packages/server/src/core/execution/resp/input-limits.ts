/* The limits that `RequestParser` enforces: its own constants, and the interfaces to the limits that vary. */

import type { RequestLimits } from "../../base/index.ts";
import { KIB, MIB } from "../../base/index.ts";

/** The maximum length of an inline command, not counting its final LF. */
export const INLINE_BYTES_MAX: number = 64 * KIB;
/**
 * The parser skips an argument that is too long, so that the connection stays usable. An argument above this size is a
 * protocol error instead, which closes the connection.
 */
export const SKIPPED_BYTES_MAX: number = 512 * MIB;
/** Likewise, the parser skips a command with too many arguments, but more than this many are a protocol error. */
export const SKIPPED_ARGS_MAX: number = 64 * 1024 * 1024;
/** The maximum number of arguments from an unauthenticated client, as in Redis. */
export const UNAUTHENTICATED_ARGS_MAX = 10;
/** The same with `openSentinel`. Lettuce subscribes to 13 channels of a sentinel in one command. */
export const OPEN_SENTINEL_ARGS_MAX = 20;
/** The maximum length of an argument from an unauthenticated client, as in Redis. */
export const UNAUTHENTICATED_ARG_BYTES_MAX: number = 16 * KIB;
/** This much of each connection's buffer is exempt from `InputBudget`. It is the size of one socket read. */
export const INPUT_BYTES_EXEMPT: number = 64 * KIB;
/**
 * A command of at most this size is never rejected for lack of memory. The parser does not say which command it has
 * rejected, so after a rejected MULTI, EXEC or SELECT, the following commands would run in the wrong state.
 */
export const SHORT_COMMAND_BYTES_MAX: number = 1 * KIB;

/** The memory budget for partial commands, which all connections share. */
export interface InputBudget {
  /** Reserves memory. Returns false if not enough is left. */
  reserve(bytes: number): boolean;
  release(bytes: number): void;
}

/** Tells the parser whether authentication is known to be required. */
export interface AuthState {
  /** The ACL users are still loading, and may turn out to allow clients without a password. */
  readonly isAnonymousAccessUnknown: boolean;
}

/** Provides the current limits on requests. Their rules change when an upgrade of the cluster finishes. */
export interface LimitsSource {
  readonly requestLimits: RequestLimits;
}
