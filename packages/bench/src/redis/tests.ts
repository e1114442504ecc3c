export interface Test {
  readonly name: string;
  /** A command's name and arguments. Each time it is sent, `<key>` is replaced by a 12-digit number. */
  readonly command: readonly string[];
  /** The number of commands that a connection sends in one batch. */
  readonly pipeline: number;
}

export const testOf = (name: string, pipeline: number, ...command: readonly string[]): Test => ({
  name: pipeline === 1 ? name : `${name}, pipeline ${pipeline}`,
  command,
  pipeline,
});
