/** The archives and backups of the format levels between the oldest and the newest restore. CI has those two. */
import { test } from "vitest";
import { ARCHIVED_LEVELS, expectRestores } from "../harness/old-directory.ts";

test.each(ARCHIVED_LEVELS.slice(1, -1))(
  "an archive and a backup of level %i restore what that release has served",
  (level) => expectRestores(level),
);
