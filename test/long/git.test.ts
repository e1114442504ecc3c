/** npm installs sherd from the git repository (needs npm). */
import { fileURLToPath } from "node:url";
import { test } from "vitest";
import { installAndUse, TIMEOUT } from "../harness/install.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

test("npm installs sherd from the repository, and builds the last commit", TIMEOUT, async ({ skip }) => {
  const why = await installAndUse(`git+file://${root}`);
  if (why !== undefined) skip(why);
});
