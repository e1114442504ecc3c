import type { WriteStream } from "node:tty";
import { SingleBar } from "cli-progress";
import { formatNumber } from "./output.ts";

export interface Progress {
  /** Reports progress. `done` must not decrease. The call is cheap enough to make for every operation. */
  update(done: number): void;
  stop(): void;
}

/** The displayed rate covers the last interval instead of the whole run, so that a stall is visible. */
const RATE_INTERVAL_MS = 500;
const LINES = 10;

export type ProgressOutput = Pick<NodeJS.WriteStream, "write"> & { readonly isTTY?: boolean };

/**
 * Displays progress on standard error, because standard output is for results. A terminal gets a progress bar, and
 * other outputs get a line for every 10 %. If the total is unknown, a terminal gets a counter and other outputs get
 * nothing.
 */
export function startProgress(
  label: string,
  total: number | undefined,
  output: ProgressOutput = process.stderr,
  nowMs: () => number = () => performance.now(),
): Progress {
  const show = output.isTTY === true ? bar(label, total, output as WriteStream) : lines(label, total, output);
  let rateFromMs = nowMs();
  let rateFromDone = 0;
  let rate: number | undefined;
  return {
    update(done) {
      const elapsedMs = nowMs() - rateFromMs;
      const current = elapsedMs > 0 ? Math.round(((done - rateFromDone) / elapsedMs) * 1000) : 0;
      if (elapsedMs >= RATE_INTERVAL_MS) {
        rate = current;
        rateFromMs += elapsedMs;
        rateFromDone = done;
      }
      show.update(done, rate ?? current);
    },
    stop: () => show.stop(),
  };
}

interface Display {
  update(done: number, rate: number): void;
  stop(): void;
}

function bar(label: string, total: number | undefined, stream: WriteStream): Display {
  const known = total === undefined ? "{value}" : "[{bar}] {percentage} %  {value}/{total}";
  const format = `${label} ${known}  {rate} ops/s`;
  const single = new SingleBar({ format, stream, hideCursor: false, barCompleteChar: "#", barIncompleteChar: "-" });
  single.start(total ?? 0, 0, { rate: 0 });
  return {
    update: (done, rate) => single.update(done, { rate: formatNumber(rate) }),
    stop: () => single.stop(),
  };
}

function lines(label: string, total: number | undefined, output: ProgressOutput): Display {
  let printed = 0;
  return {
    update(done, rate) {
      if (total === undefined) return;
      // `done` can exceed `total`, which was counted before the work started.
      const tenth = total === 0 ? LINES : Math.min(LINES, Math.floor((done / total) * LINES));
      if (tenth <= printed) return;
      printed = tenth;
      const counts = `${formatNumber(done)} of ${formatNumber(total)}`;
      output.write(`${label}: ${tenth * LINES} % (${counts}), ${formatNumber(rate)} ops/s\n`);
    },
    stop() {},
  };
}
