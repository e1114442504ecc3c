import { Writable } from "node:stream";
import type { Vitest } from "vitest/node";

/** Only the end of a longer output is kept. */
const HELD_BYTES_MAX = 1024 * 1024;

/**
 * Keeps what the workers, their threads and their child processes print. Vitest's option `silent` covers only `console`,
 * and pipes all else to the streams of its logger. The logger's own methods keep the original streams.
 */
export class HeldOutput extends Writable {
  /** The number of bytes so far. */
  position = 0;
  #tail: Buffer = Buffer.alloc(0);

  /** Construct this before any worker starts. */
  constructor(logger: Vitest["logger"]) {
    super();
    const { outputStream } = logger;
    logger.outputStream = this;
    logger.errorStream = this;
    // The logger shows the terminal's cursor again when the process exits.
    logger.onTerminalCleanup(() => {
      logger.outputStream = outputStream;
    });
  }

  since(position: number): string {
    return this.#tail.toString("utf8", Math.max(0, this.#tail.length - (this.position - position)));
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.position += chunk.length;
    this.#tail = Buffer.concat([this.#tail, chunk]).subarray(-HELD_BYTES_MAX);
    done();
  }

  /** The pipe of a worker that exits must not end the stream for the others. */
  override end(): this {
    return this;
  }
}
