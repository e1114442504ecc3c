import { expect, test } from "vitest";
import { recordParameterVersions } from "./parameter-versions.ts";

function directory() {
  const files = new Map<string, Uint8Array>();
  const disk = {
    readFile: (path: string) => files.get(path),
    writeFile: (path: string, bytes: Uint8Array) => void files.set(path, bytes),
  };
  const start = (mapVersion: number, settings: Record<string, string>): Record<string, number> =>
    Object.fromEntries(recordParameterVersions(disk, Object.entries(settings), mapVersion));
  return { files, start };
}

test("a setting keeps the map version of its first start, until it is edited or removed", () => {
  const { files, start } = directory();
  expect([start(0, {}), files.size]).toEqual([{}, 0]);
  expect(start(3, { timeout: "300" })).toEqual({ timeout: 3 });
  expect(start(5, { timeout: "300", maxclients: "9" })).toEqual({ timeout: 3, maxclients: 5 });
  expect(start(7, { timeout: "400", maxclients: "9" })).toEqual({ timeout: 7, maxclients: 5 });
  start(8, {});
  expect(start(9, { timeout: "400" })).toEqual({ timeout: 9 });
});

test("a corrupt file is refused", () => {
  const { files, start } = directory();
  start(3, { timeout: "300" });
  files.set("parameters", Buffer.from(Buffer.from(files.get("parameters")!).toString().replace(":3}", ":4}")));
  expect(() => start(5, {})).toThrow("cannot be read");
});
