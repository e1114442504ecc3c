import type { KeyPositions } from "../spec/key-specs.ts";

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
   * The commands whose work is not proportional to the length of a value. `at` lists the indexes of a command's values
   * in `values`, and `workAtMost` computes an upper bound from their lengths.
   */
  readonly others: readonly {
    readonly workAtMost: (lengths: readonly number[]) => number;
    readonly at: readonly number[];
  }[];
  /** True if a command may copy or move a value to another key. */
  readonly moves: boolean;
}

/** What a command is expected to cost, in bytes read or copied. See `costs.ts`. */
export interface CostEstimate {
  /** The keys whose values the command reads. The default is all keys. The other keys need only their metadata. */
  readonly values?: KeyPositions | ((args: readonly Uint8Array[]) => KeyPositions) | undefined;
  /**
   * An upper bound on the work for values of up to these lengths, excluding the arguments and `growth`. By default, a
   * read costs the sum of the lengths, and a write twice that.
   */
  readonly workAtMost?: ((lengths: readonly number[]) => number) | undefined;
  /**
   * By how many bytes the value may exceed the command's arguments. For example, a short SETRANGE can create a value of
   * the maximum size. The arguments must have passed `check`.
   */
  readonly growth?: ((args: readonly Uint8Array[]) => number) | undefined;
  /** The work for each argument, if that is far more than the work of receiving it. */
  readonly workPerArgument?: number | undefined;
}
