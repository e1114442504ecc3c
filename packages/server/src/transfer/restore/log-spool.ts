import { createReadStream } from "node:fs";
import { appendFile, rm } from "node:fs/promises";
import { type LogRun, readRuns, writeRun } from "../../core/archive/index.ts";
import { ByteWriter } from "../../core/base/index.ts";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { decodeFrames, encodeFrame, SIGNATURE } from "../archive/frames.ts";

const FRAME_BYTES: number = 1024 * 1024;

/** Keeps the log in a compressed local file, so that the second pass of a restore need not download it again. */
export class LogSpool {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  /** Passes the runs on while it stores them. */
  async *record(runs: AsyncIterable<LogRun>): AsyncGenerator<LogRun> {
    await this.#append(SIGNATURE);
    let frame = new ByteWriter();
    for await (const run of runs) {
      writeRun(frame, run);
      yield run;
      if (frame.length < FRAME_BYTES) continue;
      await this.#append(await encodeFrame(frame.view()));
      frame = new ByteWriter();
    }
    await this.#append(await encodeFrame(frame.view()));
  }

  /** Yields the recorded runs, and then removes the file. */
  async *drain(): AsyncGenerator<LogRun> {
    for await (const frame of decodeFrames(createReadStream(this.#path), this.#path)) yield* readRuns(frame);
    await rm(this.#path);
  }

  #append(bytes: Uint8Array): Promise<void> {
    return usingDirectory(this.#path, () => appendFile(this.#path, bytes));
  }
}
