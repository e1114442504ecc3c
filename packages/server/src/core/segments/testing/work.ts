import { Segment, type Work } from "../index.ts";

/** Runs work whose waits end at once. A loop that never ends fails the test. */
export function run<Result>(work: Work<Result>): Result {
  for (let steps = 0; steps < 1_000_000; steps += 1) {
    const step = work.next();
    if (step.done === true) return step.value;
    if (typeof step.value !== "number") step.value(() => undefined);
  }
  throw new RangeError("the work does not end");
}

/** A segment none of whose blocks is cached. `reads` collects the numbers of those that are read. */
export const cold = (header: Segment["header"], blocks: readonly Uint8Array[], reads: number[] = []): Segment =>
  new Segment(header, {
    cached: () => undefined,
    read: (numbers, _, done) => {
      reads.push(...numbers);
      done(numbers.every((number) => blocks[number]) ? numbers.map((number) => blocks[number]!) : undefined);
    },
  });
