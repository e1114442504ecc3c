import { writeFile } from "node:fs";
import { LOG_BACKLOG_BYTES_MAX } from "./limits.ts";

/** Appends lines to an open file through the thread pool. While the disk hangs, lines beyond the backlog are dropped. */
export class BackgroundWriter {
  readonly #descriptor: number;
  #backlog = "";
  #writing: Promise<void> | undefined;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  print(line: string): void {
    if (this.#backlog.length < LOG_BACKLOG_BYTES_MAX) this.#backlog += `${line}\n`;
    this.#writing ??= this.#writeBacklog();
  }

  /** Removes and returns the lines whose write has not begun. */
  takeBacklog(): string {
    const text = this.#backlog;
    this.#backlog = "";
    return text;
  }

  async drain(): Promise<void> {
    await this.#writing;
  }

  async #writeBacklog(): Promise<void> {
    // A failure to write to stderr cannot be reported anywhere. The lines are in the log file too.
    while (this.#backlog !== "")
      await new Promise((resolve) => writeFile(this.#descriptor, this.takeBacklog(), resolve));
    this.#writing = undefined;
  }
}
