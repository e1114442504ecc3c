import { SherdError } from "../../core/base/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { countOf, timeText } from "../../terminal/output.ts";
import { startProgress } from "../../terminal/progress.ts";
import { parseCursor, printChanges } from "../../transfer/changes/index.ts";
import { openObjectStore } from "../../transfer/objects/index.ts";
import { LastingFailure } from "../../transfer/standby/index.ts";
import { stoppable } from "../interrupt.ts";
import { type SelectionOptions, selectionOf } from "../options/selection.ts";

export interface ChangesOptions extends SelectionOptions {
  readonly from?: number;
  readonly to?: number;
  readonly follow?: true;
  readonly initial?: true;
  readonly since?: string;
  readonly timeline?: string;
  readonly allowDoubtful?: true;
}

/** A stop waits this long for the current round and its cursor. */
const STOP_MS_MAX = 3_000;

/** `main.ts` has reported the cause. */
class OutputFailed extends Error {}

const notify = (message: string): void => void process.stderr.write(`${message.trimEnd()}\n`);

/** A reader that takes nothing more cannot delay a stop beyond `giveUp`. */
function writeOut(bytes: string | Uint8Array, giveUp: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const interrupt = (): void => reject(new SherdError("SHERD_INTERRUPTED", "The round was not completed."));
    if (giveUp.aborted) return interrupt();
    if (bytes.length === 0) return resolve();
    giveUp.addEventListener("abort", interrupt);
    process.stdout.write(bytes, (cause) => {
      giveUp.removeEventListener("abort", interrupt);
      if (cause) reject(new OutputFailed("Standard output cannot be written.", { cause }));
      else resolve();
    });
  });
}

export async function changes(location: string, options: ChangesOptions): Promise<ExitCode> {
  const [stopper, giveUp] = [new AbortController(), new AbortController()];
  const job = {
    ...options,
    since: options.since === undefined ? undefined : parseCursor(options.since),
    selection: await selectionOf(options),
    objects: await openObjectStore(location),
    signal: stopper.signal,
    write: (bytes: string | Uint8Array) => writeOut(bytes, giveUp.signal),
    notify,
    startProgress: process.stderr.isTTY ? startProgress : undefined,
  };
  const stop = (): void => {
    stopper.abort();
    setTimeout(() => giveUp.abort(), STOP_MS_MAX).unref();
  };
  const stopped = (): ExitCode => {
    notify("stopped; --since with the last cursor continues");
    const code = options.follow === true && options.to === undefined ? EXIT.ok : EXIT.error;
    // Lines that the reader does not take would keep the process alive.
    return giveUp.signal.aborted ? process.exit(code) : code;
  };
  try {
    const end = await stoppable(stop, () => printChanges(job));
    if (end.wasStopped) return stopped();
    notify(`${countOf(end.changes, "change")} up to ${timeText(Math.min(end.timeMs, options.to ?? end.timeMs))}`);
    return EXIT.ok;
  } catch (error) {
    if (error instanceof OutputFailed) return EXIT.error;
    if (error instanceof SherdError && error.code === "SHERD_INTERRUPTED") return stopped();
    if (!(error instanceof LastingFailure)) throw error;
    notify(error.message);
    return EXIT.lasting;
  }
}
