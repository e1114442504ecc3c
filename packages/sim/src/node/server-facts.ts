import { createHash } from "node:crypto";
import type { ServerInfo } from "sherd/core/service/admin";
import type { Random } from "../world/index.ts";

/** Placeholder values for INFO, which simulated clients never send. */
export const FACTS: Omit<ServerInfo, "secrets"> = {
  version: "0.0.0",
  processId: 1,
  system: "simulated",
  nodeVersion: "0",
  wallMs: () => 0,
  uptimeMs: () => 0,
  memory: () => ({ residentBytes: 0, heapBytes: 0 }),
  memoryBytes: 0,
  cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
  directory: "",
  debugCommand: "no",
  stall: () => {},
  respPortMode: "cluster",
};
/** Only runs with searches get random bytes, because the ids of searches must differ between processes. */
export const secretsFrom = (random: Random | undefined): ServerInfo["secrets"] => ({
  sha256Hex: (bytes) => createHash("sha256").update(bytes).digest("hex"),
  randomBytes: (count) => Uint8Array.from({ length: count }, () => random?.u32() ?? 0),
});
