import { textOf } from "./arguments.ts";
import { RespMap, type RespValue } from "./protocol/index.ts";
import type { Args } from "./routing/index.ts";

/** Where a command such as EVAL has the number of its keys, and the keys. Its name is at position 0. */
export interface KeyCount {
  readonly countAt: number;
  readonly firstKey: number;
  readonly keyStep: number;
}

function wordsOf(value: RespValue): string[] {
  if (value instanceof RespMap) return value.entries.flat().flatMap(wordsOf);
  return Array.isArray(value) ? (value as readonly RespValue[]).flatMap(wordsOf) : [textOf(value)];
}

/** Reads the key specifications of COMMAND. Returns undefined unless one number at a fixed position counts all keys. */
export function keyCountIn(specifications: RespValue | undefined): KeyCount | undefined {
  if (!Array.isArray(specifications) || specifications.length !== 1) return undefined;
  const words = wordsOf(specifications as readonly RespValue[]);
  if (!words.includes("index") || !words.includes("keynum")) return undefined;
  // `index` is first the type of the search, and then its field.
  const field = (name: string): number => Number(words[words.lastIndexOf(name) + 1]);
  const from = field("index");
  return { countAt: from + field("keynumidx"), firstKey: from + field("firstkey"), keyStep: field("keystep") };
}

/** Returns undefined if the number is invalid. */
export function countedKeys({ countAt, firstKey, keyStep }: KeyCount, args: Args): Args | undefined {
  const text = textOf(args[countAt]);
  const end = firstKey + Number(text) * keyStep;
  if (!/^\d+$/.test(text) || !(end <= args.length)) return undefined;
  return args.slice(firstKey, end).filter((_, at) => at % keyStep === 0);
}
