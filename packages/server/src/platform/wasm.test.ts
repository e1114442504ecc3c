import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
// @ts-expect-error: a build script without types
import { currentRecord, modules, shippedRecord } from "../../../../scripts/wasm-record.mjs";
import { LUA_OF_LEVEL_2, LUA_OF_LEVEL_3 } from "../core/execution/scripting/limits.ts";

test.each<string>(modules)("the shipped %s.wasm was built from its sources as they are", (module) => {
  // If this fails: run build.sh in the module's package, and commit what it writes.
  expect(currentRecord(module)).toEqual(shippedRecord(module));
});

test.each([
  ["0.2.0", LUA_OF_LEVEL_2, "da6af089717a4d72ce46160b05877da49a2f56b5eda058886d8a9e537489083c"],
  ["0.3.0", LUA_OF_LEVEL_3, "5636776ade66203f93f32a81cf0ffed2cb34ccb255cd2a3fcd51e6bc94fbf158"],
])("the Lua module for the format level of release %s is the one of that release", (_, { file }, hash) => {
  const bytes = readFileSync(new URL(`../../wasm/${file}`, import.meta.url));
  expect(createHash("sha256").update(bytes).digest("hex")).toBe(hash);
});
