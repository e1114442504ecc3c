import { createHash, randomBytes } from "node:crypto";
import type { Secrets } from "../core/execution/acl/index.ts";

/** OpenSSL's SHA-256 and secure random bytes. */
export const platformSecrets: Secrets = {
  sha256Hex: (bytes) => createHash("sha256").update(bytes).digest("hex"),
  randomBytes: (count) => randomBytes(count),
};
