import { expect, test } from "vitest";
import { latin1Bytes } from "../../../base/index.ts";
import { allCommands } from "../../../execution/commands/index.ts";
import { missingFor } from "./missing-types.ts";

test("no implemented command is listed as unsupported", () => {
  const stale = allCommands.map(({ name }) => name).filter((name) => missingFor(latin1Bytes(name)) !== undefined);
  expect(stale, "Remove these names from missing-types.ts.").toEqual([]);
});
