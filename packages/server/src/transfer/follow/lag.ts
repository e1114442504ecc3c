/** The interval at which the received offset of the replication stream is sampled. */
const SAMPLE_INTERVAL_MS = 100;
/** Beyond this number of samples, every second one is dropped. */
const SAMPLES_MAX = 10_000;

/** Tells how long the oldest byte that has not been applied has been waiting. */
export class LagClock {
  /** Each sample says that the bytes before `end` arrived at about `atMs`. */
  #samples: { end: number; readonly atMs: number }[] = [];

  arrived(end: number, nowMs: number): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && nowMs - last.atMs < SAMPLE_INTERVAL_MS) last.end = end;
    else this.#samples.push({ end, atMs: nowMs });
    if (this.#samples.length > SAMPLES_MAX) this.#samples = this.#samples.filter((_, at) => at % 2 === 0);
  }

  lagMs(applied: number, nowMs: number): number {
    this.#samples = this.#samples.filter(({ end }) => end > applied);
    return nowMs - (this.#samples[0]?.atMs ?? nowMs);
  }
}
