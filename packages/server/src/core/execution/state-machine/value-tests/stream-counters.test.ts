import { expect, test } from "vitest";
import { latin1Bytes } from "../../../base/index.ts";
import { Entries, Replica } from "../testing/replica.ts";

test.each([
  ["in place", "xadd s * f v"],
  ["in a transaction", "exec xadd s * f v"],
])("entries-added stays at its maximum when an entry is added %s", (_, line) => {
  const log = new Entries().raise();
  const replica = new Replica(1 << 30);
  log.add("xadd s * f v", "xsetid s 5000-0 entriesadded 9223372036854775807", line, line, "xtrim s maxlen 2");
  replica.apply(log);
  expect(replica.read("xinfo stream s")).toContain(`"entries-added" ${Number.MAX_SAFE_INTEGER}`);
  const payload = latin1Bytes(replica.read("dump s").slice(1, -1));
  log.addWords("restore", "copy", "0", payload);
  replica.apply(log);
  expect(replica.read("xinfo stream copy")).toBe(replica.read("xinfo stream s"));
});
