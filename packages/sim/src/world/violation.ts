/** An invariant was violated, or the simulator could not show that it holds. This error ends the run. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** A short name of the invariant. Runs that fail from the same bug share it. */
  readonly invariant: string;
  readonly detail: string;
  /** The history that shows the violation, if any, and the logical time up to which it is relevant. */
  readonly where: { readonly history: string; readonly moment: number } | undefined;

  constructor(invariant: string, detail: string, options?: { cause?: unknown; where?: Violation["where"] }) {
    super(`${invariant}: ${detail}`, options);
    this.invariant = invariant;
    this.detail = detail;
    this.where = options?.where;
  }
}
