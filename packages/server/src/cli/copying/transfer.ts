import { type Command, Option } from "commander";
import type { Progress } from "../../terminal/progress.ts";
import type { RetryOptions, Sink } from "../../transfer/data/index.ts";
import { integerIn } from "../options/options.ts";

/* What `sherd export`, `import` and `copy` have in common. */

export interface TransferOptions {
  readonly timeout: number;
}

/** Long enough for a node to restart, or for several failovers. */
const TIMEOUT_S = 60;
const TIMEOUT_S_MAX = 86_400;

export const addTransferOptions = (command: Command): Command =>
  command.option(
    "--timeout <seconds>",
    "give up when a store is unavailable for this long",
    integerIn(1, TIMEOUT_S_MAX),
    TIMEOUT_S,
  );

export const skipUnsupportedOption = (when: string): Option =>
  new Option(
    "--skip-unsupported",
    `${when}leave out the values and commands that sherd does not support, instead of failing`,
  );

export const retryOptionsOf = ({ timeout }: TransferOptions): RetryOptions => ({
  timeoutMs: timeout * 1_000,
  notify: (line) => process.stderr.write(line),
});

/** Shows the number of records that the sink has accepted. */
export function withProgress(sink: Sink, progress: Progress): Sink {
  let done = 0;
  return {
    async take(records) {
      await sink.take(records);
      done += records.length;
      progress.update(done);
    },
    leaveOut: (key) => sink.leaveOut(key),
  };
}
