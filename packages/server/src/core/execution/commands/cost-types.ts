/** A key whose value is read by consecutive commands of a transaction. */
export interface ValueRead {
  readonly key: Uint8Array;
  /** The number of those commands. */
  times: number;
  /** Their total work, as a multiple of the value's length. */
  work: number;
}

/** The estimated cost of a transaction, as a function of the lengths of its values. `workAtMost` evaluates it. */
export interface TransactionCosts {
  /** The sum of the commands' `CostEstimate.growth`. `growthMost` is the largest term of that sum. */
  readonly growth: number;
  readonly growthMost: number;
  /** Replaces `growth` from format level 3 on, where long strings are stored in pages. */
  readonly pagedGrowth: number;
  readonly argumentBytes: number;
  /** The work that does not depend on the lengths of values. */
  readonly work: number;
  readonly values: readonly ValueRead[];
  /**
   * The work that is not proportional to the lengths. Each `workAtMost` computes an upper bound from the lengths of the
   * `values` at the indexes `at`.
   */
  readonly others: readonly {
    readonly workAtMost: (lengths: readonly number[]) => number;
    readonly at: readonly number[];
  }[];
  /** True if a command may copy or move a value to another key. */
  readonly moves: boolean;
}
