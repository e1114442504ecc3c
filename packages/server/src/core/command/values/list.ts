import type { CommandSpec } from "../types.ts";
import { endCommands } from "./list-ends.ts";
import { insideCommands } from "./list-inside.ts";

/** Family "list". */
export const listCommands: readonly CommandSpec[] = [...endCommands, ...insideCommands];
