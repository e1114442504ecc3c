import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

interface Manifest extends Readonly<Record<string, unknown>> {
  readonly bin: Readonly<Record<string, string>>;
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
}

test("the published package has the same dependencies and exports as packages/server", () => {
  const read = (path: string) => JSON.parse(readFileSync(here(path), "utf8")) as Manifest;
  const server = read("../packages/server/package.json");
  const installed = read("../package.json");
  for (const field of ["name", "version", "engines", "dependencies"]) expect(installed[field]).toEqual(server[field]);

  const moved = (files: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(files).map(([name, path]) => [name, path.replace("./", "./packages/server/")]));
  expect(installed.bin).toEqual(moved(server.bin));
  for (const [name, files] of Object.entries(server.exports)) {
    expect(installed.exports[name], name).toEqual(typeof files === "string" ? files : moved(files));
  }
  expect(Object.keys(installed.exports)).toEqual(Object.keys(server.exports));
});
