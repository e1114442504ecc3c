import { expect, test } from "vitest";
import { NEWEST_RULES } from "../../base/index.ts";
import { errorReply, READ_ONLY } from "../commands/index.ts";
import { withoutReservedPrefix } from "./own-errors.ts";

test("the READONLY of a read-only cluster passes through a script, but the script's own does not", () => {
  const passed = errorReply("READONLY", `${READ_ONLY.text} script: abc, on @user_script:1.`);
  expect(withoutReservedPrefix(passed, NEWEST_RULES, READ_ONLY)).toBe(passed);
  expect(withoutReservedPrefix(passed, NEWEST_RULES, undefined)).toMatchObject({ kind: "ERR" });
  expect(withoutReservedPrefix(errorReply("READONLY", "mine"), NEWEST_RULES, READ_ONLY)).toMatchObject({ kind: "ERR" });
});
