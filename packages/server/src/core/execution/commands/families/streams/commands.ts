import type { CommandSpec } from "../../types.ts";
import { claimingCommands } from "./claiming.ts";
import { deletingCommands } from "./deleting.ts";
import { groupContainer } from "./group-commands.ts";
import { groupReadingCommands } from "./group-reading.ts";
import { infoContainer } from "./info.ts";
import { pendingCommands } from "./pending.ts";
import { readingCommands } from "./reading.ts";
import { writingCommands } from "./writing.ts";

/** All stream commands. */
export const streamCommands: readonly CommandSpec[] = [
  ...writingCommands,
  ...deletingCommands,
  ...readingCommands,
  ...groupReadingCommands,
  ...pendingCommands,
  ...claimingCommands,
  groupContainer,
  infoContainer,
];
