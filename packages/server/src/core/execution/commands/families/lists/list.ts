import type { CommandSpec } from "../../types.ts";
import { indexCommands } from "./list-index.ts";
import { pushPopCommands } from "./list-push-pop.ts";

/** All non-blocking list commands. */
export const listCommands: readonly CommandSpec[] = [...pushPopCommands, ...indexCommands];
