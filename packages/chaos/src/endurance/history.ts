import { type Gauge, readingOf } from "./gauges.ts";
import { type Point, type Thirds, thirdsOf } from "./growth.ts";
import type { ProcessSample, Restart, RunRecord, Sample } from "./records.ts";

const WARM_UP_SHARE = 1 / 3;

/** The records of a run as time series. An unfinished run ends with its last sample. */
export class History {
  readonly samples: readonly Sample[];
  readonly names: readonly string[];
  readonly endSeconds: number;
  readonly warmUpSeconds: number;
  readonly #restarts: readonly Restart[];

  constructor(records: readonly RunRecord[]) {
    this.samples = records.filter((record) => record.kind === "sample");
    this.#restarts = records.filter((record) => record.kind === "restart");
    this.names = Object.keys(this.samples[0]?.processes ?? {});
    this.endSeconds = this.samples.at(-1)?.seconds ?? 0;
    this.warmUpSeconds = WARM_UP_SHARE * this.endSeconds;
  }

  series(read: (sample: Sample) => number): Point[] {
    return this.samples.map((sample) => ({ seconds: sample.seconds, value: read(sample) }));
  }

  readings(name: string, gauge: Gauge<ProcessSample>): Point[] {
    return this.series(({ processes }) => readingOf(gauge, processes[name]));
  }

  restarts(name: string, gauge: Gauge<Restart>): Point[] {
    const own = this.#restarts.filter((restart) => restart.name === name);
    return own.map((restart) => ({ seconds: restart.seconds, value: readingOf(gauge, restart) }));
  }

  afterWarmUp(points: readonly Point[]): Thirds<number[]> {
    return thirdsOf(points, this.warmUpSeconds, this.endSeconds);
  }
}
