/**
 * Each start of a data directory gets a random id. Two copies of a directory count their starts alike, but draw
 * different ids, so the ids tell a restart from the start of a copy.
 */

import type { BootCounter } from "../base/index.ts";

/** The ids of a directory's latest starts, as u32s. There is one for each boot counter, and the last is the current one. */
export type Starts = readonly number[];

const ID_DIGITS = 8;
/** This many ids fit into the name of a node record. */
export const STARTS_MAX = 31;

/** The result must be durable, in one write with the incremented boot counter, before a peer sees it. */
export const withStart = (starts: Starts, id: number): Starts => [...starts, id].slice(-STARTS_MAX);

/** Returns the id of the start `wanted`, or undefined if the list, which ends with the start `current`, lacks it. */
export const idOfStart = (starts: Starts, current: BootCounter, wanted: BootCounter): number | undefined =>
  starts[starts.length - 1 - (current - wanted)];

export const startsToText = (starts: Starts): string =>
  starts.map((id) => id.toString(16).padStart(ID_DIGITS, "0")).join("");

/** Any other text gives an empty list. */
export function startsFromText(text: string): Starts {
  if (!/^(?:[0-9a-f]{8})*$/.test(text)) return [];
  const idAt = (at: number): number => Number.parseInt(text.slice(at * ID_DIGITS, (at + 1) * ID_DIGITS), 16);
  return Array.from({ length: text.length / ID_DIGITS }, (_, at) => idAt(at));
}
