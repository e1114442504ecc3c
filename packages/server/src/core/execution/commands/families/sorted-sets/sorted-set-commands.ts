import type { CommandSpec } from "../../types.ts";
import { basicCommands } from "./sorted-set-basic.ts";
import { combineCommands } from "./sorted-set-combine.ts";
import { popCommands } from "./sorted-set-pop.ts";
import { rangeCommands } from "./sorted-set-range.ts";

/** All non-blocking sorted set commands. */
export const sortedSetCommands: readonly CommandSpec[] = [
  ...basicCommands,
  ...popCommands,
  ...rangeCommands,
  ...combineCommands,
];
