/** Helpers for the text that subcommands print. */

import type { SlotRange } from "../core/base/index.ts";

let textStream: "stdout" | "stderr" = "stdout";

/** Chooses the stream of `print` and `writeText`. */
export function setTextStream(stream: typeof textStream): void {
  textStream = stream;
}

/** Writes text to the standard output, or to the standard error while the standard output is reserved for JSON. */
export const writeText = (text: string): void => void process[textStream].write(text);

/** Like `writeText`, for whole lines. */
export const print = (...lines: readonly string[]): void => writeText(`${lines.join("\n")}\n`);

/** Formats a number with thousands separators. */
export const formatNumber = (number: number): string => number.toLocaleString("en");

/** Returns a text such as "1 key" or "2,000 keys". The noun must have a regular plural. */
export const countOf = (number: number, noun: string): string =>
  `${formatNumber(number)} ${number === 1 ? noun : `${noun}s`}`;

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"] as const;

export function describeSize(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${UNITS[power]}`;
}

export const timeText = (timeMs: number): string => new Date(timeMs).toISOString();

export const describeRange = ({ from, to }: SlotRange): string => (from === to ? `${from}` : `${from}-${to}`);
