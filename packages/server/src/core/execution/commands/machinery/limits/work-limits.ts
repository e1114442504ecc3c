/**
 * The limits of a running command. Handlers run synchronously, so a long one would stall its whole node. Each command
 * is therefore charged for its work, which is measured in bytes scanned or copied, and fails if the total exceeds a
 * limit. The total does not depend on what is cached or on the host's speed, so all replicas agree on the outcome.
 */
export interface WorkLimits {
  /**
   * Charges the command for work that it is about to do. Lookups and writes of rows are charged automatically. If this
   * returns false, the command has exceeded a limit, and the handler must abort.
   */
  charge(bytes: number): boolean;
  /** The work that the command may still do. */
  readonly workLeft: number;
  /**
   * Charges the command for memory that it holds, or releases that memory if `bytes` is negative. If the total exceeds
   * the limit, the next `charge` returns false. A context without a memory limit lacks this method.
   */
  chargeBuffered?(bytes: number): void;
  /**
   * Runs a part of the command that may do at most `workMax` of the remaining work, and load as many bytes of values.
   * Returns undefined if it needs more.
   */
  withinWork?<Result>(workMax: number, run: () => Result): Result | undefined;
  /** True if a read has exceeded its lowered work limit, and will run again once admission control has admitted it. */
  readonly isPreempted?: boolean;
  /** The maximum size of the reply, as measured by `replyBytes`. */
  readonly replyBytesMax: number;
}
