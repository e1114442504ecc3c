import { cpSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const BUILD = fileURLToPath(new URL("../packages/server/bin/build.cjs", import.meta.url));

interface Build {
  readonly RECORD: string;
  folder(): string;
  sources(): string | undefined;
}

/** A package in which nothing was built yet. */
function newPackage() {
  const root = mkdtempSync(join(tmpdir(), "sherd-build-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const copy = join(root, "packages/server/bin/build.cjs");
  cpSync(BUILD, copy);
  const build = createRequire(import.meta.url)(copy) as Build;
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  };
  return { build, write, compiled: join(root, "packages/client/dist/.tsbuildinfo") };
}

test("in a checkout, freshly compiled code runs until the build has bundled it", () => {
  const { build, write, compiled } = newPackage();
  expect(build.folder()).toBe("dist");
  write(compiled, "");
  expect(build.folder()).toBe("dist");
  write(build.RECORD, build.sources() as string);
  expect(build.folder()).toBe("program");
  // A changed modification time is detected even if it is older.
  utimesSync(compiled, 1, 1);
  expect(build.folder()).toBe("dist");
  write(build.RECORD, build.sources() as string);
  expect(build.folder()).toBe("program");
});

test("an installed package, which has no compiler records, runs the bundle", () => {
  const { build, write } = newPackage();
  write(build.RECORD, "[1,2,3]");
  expect(build.folder()).toBe("program");
});
