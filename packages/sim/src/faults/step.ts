/** A scheduled fault. Its effect depends only on these fields and on the cluster's state when it is injected. */
export interface FaultStep {
  /** The step's number, which is the same in every run of the seed, even if other steps are omitted. */
  readonly ordinal: number;
  /** Virtual time. */
  readonly atMs: number;
  readonly kind: string;
  /** Plain JSON, with nodes given by name and durations in milliseconds. */
  readonly parameters: Readonly<Record<string, FaultParameter>>;
}

type FaultParameter = string | number | boolean | readonly string[] | readonly number[];
