import { expect, test } from "vitest";
import type { ClusterMap, UserInfo } from "../core/replication/cluster/index.ts";
import { checkExposure, reliesOnPasswords, startsWithPasswords } from "./exposure.ts";

const files = { cert: "c", key: "k", ca: "a" };
const tlsWith = (clientAuth: "no" | "optional" | "require") => ({ clients: { files, clientAuth }, peers: files });

test.each(["no", "optional"] as const)("TLS with tlsClientAuth %s is no protection", async (clientAuth) => {
  const exposure = { listenHost: "10.0.0.1", tls: tlsWith(clientAuth) };
  await expect(checkExposure(exposure)).rejects.toMatchObject({ code: "SHERD_INSECURE" });
  await checkExposure({ ...exposure, passwords: true });
  expect(await reliesOnPasswords(exposure)).toBe(true);
  for (const change of [{ tls: tlsWith("require") }, { insecure: true }, { listenHost: "127.0.0.1" }]) {
    await checkExposure({ ...exposure, ...change });
    expect(await reliesOnPasswords({ ...exposure, ...change })).toBe(false);
  }
});

test("every address counts, and not only the first", async () => {
  const exposure = { listenHost: "127.0.0.1", furtherListenHosts: ["::1", "fd00::1"] };
  await expect(checkExposure(exposure)).rejects.toThrow("would listen on fd00::1,");
  expect(await reliesOnPasswords(exposure)).toBe(true);
});

const CLOSED: UserInfo = { name: "default", rules: `on #${"0".repeat(64)} ~* &* +@all` };
const OPEN: UserInfo = { name: "default", rules: "on nopass ~* &* +@all" };
const GUEST: UserInfo = { name: "guest", rules: "on nopass ~* +@read" };

test.each([
  { what: "a new cluster without users", starts: false },
  { what: "a new cluster with a guest", list: [CLOSED, GUEST], version: 0, starts: false },
  { what: "a cluster that has got a guest", list: [CLOSED, GUEST], starts: true },
  { what: "a cluster that was opened", list: [OPEN], starts: false },
  { what: "a cluster that was opened, with requirePass", list: [OPEN], users: [CLOSED], starts: true },
  { what: "a cluster that it has yet to join", nodes: 0, starts: true },
])("an exposed node of $what starts: $starts", ({ list, version = 5, users = [], nodes = 1, starts }) => {
  const map = { nodes: { size: nodes }, users: list && { version, list } } as ClusterMap;
  expect(startsWithPasswords(map, { users, tls: tlsWith("no") })).toBe(starts);
});
