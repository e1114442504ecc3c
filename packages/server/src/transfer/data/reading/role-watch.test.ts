import { expect, test } from "vitest";
import type { Store } from "../store/store.ts";
import { RoleWatch } from "./role-watch.ts";

const MASTER = "role:master\r\nrun_id:first\r\nmaster_failover_state:no-failover\r\n";

test.each([
  ["has restarted or was replaced", MASTER.replace("first", "second")],
  ["has begun a failover", MASTER.replace("no-failover", "waiting-for-sync")],
])("a read is incomplete if the server is still a master, but %s", async (change, later) => {
  let info = MASTER;
  const store = {
    topology: { kind: "single" },
    address: { host: "127.0.0.1", port: 1 },
    retry: async () => Buffer.from(info),
  };
  const watch = await RoleWatch.begin(store as unknown as Store, {});
  await watch.end();
  info = later;
  await expect(watch.end()).rejects.toThrow(change);
});
