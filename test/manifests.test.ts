import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

type Manifest = Readonly<Record<string, unknown>>;

test("the published package has the public exports of packages/server", () => {
  const read = (path: string) => JSON.parse(readFileSync(here(path), "utf8")) as Manifest;
  const server = read("../packages/server/package.json");
  // Only the other workspaces import these.
  const exports = Object.entries(server["exports"] as Manifest).filter(
    ([path]) => !/^\.\/(core|platform)\//.test(path),
  );
  const expected: Manifest = { ...server, exports: Object.fromEntries(exports) };
  const installed = read("../package.json");
  for (const field of ["name", "version", "engines"]) expect(installed[field]).toEqual(server[field]);
  // The bundle contains all other libraries.
  expect(installed["dependencies"]).toEqual({ "@sherd/client": server["version"] });

  // The texts are compared, because the order of conditions matters.
  for (const field of ["bin", "main", "types", "typesVersions", "exports"]) {
    const moved = JSON.stringify(expected[field]).replaceAll(/"\.\/(?=bin|dist|program)/g, '"./packages/server/');
    expect(JSON.stringify(installed[field]), field).toBe(moved);
  }
});
