/** Helpers for the text that subcommands print. */

/** Writes lines to the standard output. */
export const print = (...lines: readonly string[]): void => void process.stdout.write(`${lines.join("\n")}\n`);

/** Formats a number with thousands separators. */
export const formatNumber = (number: number): string => number.toLocaleString("en");

const pluralized = (noun: string, number: number): string => (number === 1 ? noun : `${noun}s`);

/** Returns a text such as "1 key" or "2,000 keys". The noun must have a regular plural. */
export const countOf = (number: number, noun: string): string => `${formatNumber(number)} ${pluralized(noun, number)}`;

/** Like `countOf`, but without separators. It is for numbers that the user types as options, such as "1000 shards". */
export const plainCountOf = (number: number, noun: string): string => `${number} ${pluralized(noun, number)}`;
