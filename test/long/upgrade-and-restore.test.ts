/**
 * A small cluster of the last release is upgraded under load, and its backups and archives from before and after are
 * restored (needs npm).
 */
import { test } from "vitest";
import { expectUpgradeAndRestore } from "../harness/upgrade-and-restore.ts";

// CI runs this test, so it fails in a clone without history, where the other upgrade tests are skipped.
test("the last release is upgraded under load, and the backups and archives from before and after it are restored", async () => {
  await expectUpgradeAndRestore();
});
