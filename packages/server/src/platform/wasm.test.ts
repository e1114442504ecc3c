import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
// @ts-expect-error: a build script without types
import { currentRecord, modules, shippedRecord } from "../../../../scripts/wasm-record.mjs";

test.each<string>(modules)("the shipped %s.wasm was built from its sources as they are", (module) => {
  // If this fails: run build.sh in the module's package, and commit what it writes.
  expect(currentRecord(module)).toEqual(shippedRecord(module));
});

test("the Lua module of format level 2 is the one of release 0.2.0", () => {
  const bytes = readFileSync(new URL("../../wasm/lua-level-2.wasm", import.meta.url));
  expect(createHash("sha256").update(bytes).digest("hex")).toBe(
    "da6af089717a4d72ce46160b05877da49a2f56b5eda058886d8a9e537489083c",
  );
});
