import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { groupId, lsnAt } from "../../core/base/index.ts";
import { FileApplyMarker } from "./apply-marker.ts";

test.each([7, 2 ** 46 + 1])("the next process finds the exact command of the entry %d", (index) => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-marker-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const open = (): FileApplyMarker => new FileApplyMarker(directory, { fatal: (error) => expect.fail(String(error)) });
  const position = { group: groupId(1), lsn: lsnAt(index, 3), term: 2 };
  const first = open();
  first.set(position);
  first.close();
  const second = open();
  second.close();
  expect(second.previous).toEqual(position);
});
