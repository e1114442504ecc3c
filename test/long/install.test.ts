/** npm installs sherd from its tarball, and the one package contains everything (needs npm). */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { installAndUse, TIMEOUT } from "../harness/install.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

test("from a tarball, no package's scripts are needed", TIMEOUT, async ({ skip }) => {
  const directory = newDirectory();
  // Skip the `prepare` script, because the package is already built.
  const pack = ["pack", "--silent", "--ignore-scripts", "--pack-destination", directory];
  const packed = await run("npm", pack, { cwd: root });
  expect(packed).toMatchObject({ code: 0 });
  const why = await installAndUse(join(directory, packed.output.trim()), "--ignore-scripts");
  if (why !== undefined) skip(why);
});
