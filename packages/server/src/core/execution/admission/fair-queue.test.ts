import { expect, test } from "vitest";
import { FairQueue } from "./fair-queue.ts";

test("while writes are blocked, a search examines only the first of them, and still finds other work", () => {
  const queue = new FairQueue();
  const add = (client: number, bytes: number): void =>
    queue.add({ work: { client, runTimeSlice: () => true }, isExpensive: true, bytes, isLong: false });
  const search = (): [position: number, examined: number] => {
    let examined = 0;
    const position = queue.find(
      ({ bytes }) => ++examined > 0 && bytes === 0,
      () => examined > 0,
    );
    return [position, examined];
  };
  for (let client = 0; client < 9_000; client += 1) add(client, 1);
  expect(search()).toEqual([-1, 1]);
  add(5_000, 0);
  expect(search()).toEqual([5_000, 3]);
  queue.beginSlice(5_000).waiting.shift();
  queue.endSlice(1, false);
  expect(search()).toEqual([-1, 1]);
});
