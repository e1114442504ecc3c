import { expect, test } from "vitest";
import { checkSharedSettings } from "./shared-settings.ts";

const on = (newClusterHost?: string) => ({ newClusterHost, warn: expect.unreachable });

test("settings that every node would reject are rejected before any node starts", async () => {
  await expect(checkSharedSettings({ aclFile: "/nowhere" }, on())).rejects.toMatchObject({
    code: "SHERD_CONFIG_INVALID",
  });
  await expect(checkSharedSettings({ tlsCert: "/nowhere", tlsKey: "/nowhere" }, on())).rejects.toMatchObject({
    code: "SHERD_TLS_CERTIFICATE",
  });
  await expect(checkSharedSettings({}, on("192.0.2.1"))).rejects.toMatchObject({ code: "SHERD_INSECURE" });
});

test("an existing cluster may have passwords that are not in the settings", async () => {
  await expect(checkSharedSettings({}, on())).resolves.toBeUndefined();
  await expect(checkSharedSettings({ insecure: true }, on("192.0.2.1"))).resolves.toBeUndefined();
  await expect(checkSharedSettings({}, on("127.0.0.1"))).resolves.toBeUndefined();
});
