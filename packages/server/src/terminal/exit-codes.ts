/** The exit codes of the subcommands. */
export const EXIT = {
  ok: 0,
  /** A negative result: the key does not exist, the check found a difference, or benchmark operations failed. */
  no: 1,
  /** No result: the usage was wrong, the cluster was unreachable, or the operation failed. */
  error: 2,
  /** `restore --follow` or `changes` needs an operator, so a supervisor must not start the command again. */
  lasting: 3,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];
