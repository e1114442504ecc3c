import { basename, dirname } from "node:path";
import { createStream, type RotatingFileStream } from "rotating-file-stream";
import { LOG_BACKLOG_BYTES_MAX, LOG_FILE_BYTES_MAX, LOG_FILES_MAX } from "./limits.ts";

/** After a failure, lines are dropped for this long before the file is opened again. */
const REOPEN_MS = 1_000;

/** A file that is rotated by size. A failure, such as a full disk, is reported once, and loses lines only while it lasts. */
export class LogFile {
  readonly #path: string;
  readonly #report: (line: string) => void;
  #stream: RotatingFileStream;
  #reopenAtMs: number = Number.POSITIVE_INFINITY;
  #isFailing = false;
  #isEnded = false;

  constructor(path: string, report: (line: string) => void) {
    this.#path = path;
    this.#report = report;
    this.#stream = this.#open();
  }

  write(line: string): void {
    if (this.#isEnded || this.#stream.writableLength >= LOG_BACKLOG_BYTES_MAX) return;
    if (performance.now() < this.#reopenAtMs) return void this.#stream.write(line);
    this.#reopenAtMs = Number.POSITIVE_INFINITY;
    this.#stream = this.#open();
    // The failure may have left a part of a line.
    this.#stream.write(`\n${line}`, (error) => {
      if (!error) this.#isFailing = false;
    });
  }

  end(): Promise<void> {
    this.#isEnded = true;
    return new Promise((resolve) => this.#stream.end(() => resolve()));
  }

  #open(): RotatingFileStream {
    const path = this.#path;
    const stream = createStream(basename(path), {
      path: dirname(path),
      size: `${LOG_FILE_BYTES_MAX}B`,
      rotate: LOG_FILES_MAX,
    });
    stream.on("error", ({ message }) => {
      if (!this.#isFailing) this.#report(`the log ${path} cannot be written, and the node keeps trying: ${message}`);
      this.#isFailing = true;
      this.#reopenAtMs = performance.now() + REOPEN_MS;
    });
    stream.on("warning", ({ message }) => this.#report(`rotating ${path}: ${message}`));
    return stream;
  }
}
