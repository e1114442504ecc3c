import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { commandsPage, errorsPage, opcodesPage } from "../../../../../../scripts/generate-docs.mjs";
import { errorCatalogue } from "../../base/index.ts";
import { allCommands, commandsByOpcode, FAMILIES } from "./index.ts";

const committed = (page: string): string =>
  readFileSync(new URL(`../../../../../../docs/${page}`, import.meta.url), "utf8");

const REMEDY = "The page is stale. Run `npm run docs`.";

test("docs/use/commands.md matches the command table", () => {
  expect(committed("use/commands.md"), REMEDY).toBe(commandsPage(allCommands, FAMILIES));
});

test("docs/formats/opcodes.md matches the command table", () => {
  expect(committed("formats/opcodes.md"), REMEDY).toBe(opcodesPage(commandsByOpcode));
});

test("docs/run/errors.md matches the error catalogue", () => {
  expect(committed("run/errors.md"), REMEDY).toBe(errorsPage(errorCatalogue));
});
