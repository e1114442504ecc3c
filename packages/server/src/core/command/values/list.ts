import type { CommandSpec } from "../types.ts";
import { endCommands } from "./list-ends.ts";
import { insideCommands } from "./list-inside.ts";

/** All non-blocking list commands. */
export const listCommands: readonly CommandSpec[] = [...endCommands, ...insideCommands];
