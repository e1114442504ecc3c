import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "./harness/directory.ts";
import { run } from "./harness/external-programs.ts";

const SCRIPT = fileURLToPath(new URL("../scripts/link-to-repository.mjs", import.meta.url));

test("a released page links to the repository for exactly the files that the package lacks", async () => {
  const cwd = newDirectory();
  const page = join(cwd, "manual/a.md");
  const kept = "[a](a.md#top) [b](#top) [c](../manual) [d](https://other.invalid/d) `e[0](x)`\n```\nf[0](x)\n```\n";
  mkdirSync(join(cwd, "manual"));
  writeFileSync(join(cwd, "package.json"), '{ "name": "a", "version": "1.0.0", "files": ["manual"] }');
  writeFileSync(page, `${kept}[\`g\`](../src/g.md#top) [h](../man)`);
  expect(await run(process.execPath, [SCRIPT, "https://git.invalid"], { cwd })).toMatchObject({ code: 0 });
  expect(readFileSync(page, "utf8")).toBe(
    `${kept}[\`g\`](https://git.invalid/src/g.md#top) [h](https://git.invalid/man)`,
  );
});
