import { expect, test } from "vitest";
import { FrequencySketch } from "./frequency-sketch.ts";
import { KeyHash } from "./key-hash.ts";

const hash = new KeyHash(1, 2, [3, 4, 5, 6]);
const tagOf = (key: string): number => {
  hash.setText(key);
  return hash.hashCode;
};

test("a hot key stands out among a hundred thousand others, and cools down", () => {
  const frequencies = new FrequencySketch();
  for (let n = 0; n < 100_000; n += 1) frequencies.count(tagOf(`k${n}`));
  for (let n = 0; n < 10_000; n += 1) frequencies.count(tagOf("hot"));
  expect(frequencies.estimate(tagOf("hot"))).toBeGreaterThanOrEqual(10_000);
  const seemHot = Array.from({ length: 100_000 }, (_, n) => frequencies.estimate(tagOf(`k${n}`))).filter(
    (count) => count > 1_000,
  );
  expect(seemHot.length).toBeLessThan(3);
  frequencies.tick(60_000);
  frequencies.tick(60_050);
  expect(frequencies.estimate(tagOf("hot"))).toBeLessThan(5_100);
});
