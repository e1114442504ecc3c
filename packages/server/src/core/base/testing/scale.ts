/** `SHERD_TEST_SCALE` multiplies the rounds and seeds of the randomized tests that are too slow to repeat often. */
const given = process.env["SHERD_TEST_SCALE"] ?? "1";
if (!/^[1-9]\d{0,2}$/.test(given)) {
  throw new Error(`SHERD_TEST_SCALE must be an integer from 1 to 999, not ${JSON.stringify(given)}.`);
}

export const scaled = (rounds: number): number => rounds * Number(given);

/** Returns `scaled(count)` consecutive seeds for the simulator. */
export const seedsFrom = (first: bigint, count: number): bigint[] =>
  Array.from({ length: scaled(count) }, (_, at) => first + BigInt(at));
