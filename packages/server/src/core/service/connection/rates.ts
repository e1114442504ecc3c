import type { SharedState } from "./state/index.ts";

/** The clients' total throughput during the last second, and the peak memory use. */
export class Rates {
  commandsPerSecond = 0;
  inputBytesPerSecond = 0;
  outputBytesPerSecond = 0;
  memoryPeakBytes = 0;
  readonly #shared: SharedState;
  #commands = 0;
  #inputBytes = 0;
  #outputBytes = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Must be called about once a second, with the time since the last call. */
  measure(elapsedMs: number): void {
    const { commands, inputBytes, outputBytes, serverInfo } = this.#shared;
    const rate = (now: number, before: number): number => Math.round(((now - before) * 1000) / elapsedMs);
    this.commandsPerSecond = rate(commands, this.#commands);
    this.inputBytesPerSecond = rate(inputBytes, this.#inputBytes);
    this.outputBytesPerSecond = rate(outputBytes, this.#outputBytes);
    this.#commands = commands;
    this.#inputBytes = inputBytes;
    this.#outputBytes = outputBytes;
    this.memoryPeakBytes = Math.max(this.memoryPeakBytes, serverInfo.memory().heapBytes);
  }
}
