import { createHash } from "node:crypto";
import { utf8Bytes } from "../../../base/index.ts";
import { hashPasswordModifier } from "../rules.ts";
import type { Secrets } from "../secrets.ts";
import { changeRules } from "../user.ts";

/** Secrets for tests, whose "random" bytes are deterministic. */
export const testSecrets: Secrets = {
  sha256Hex: (bytes) => createHash("sha256").update(bytes).digest("hex"),
  randomBytes: (count) => new Uint8Array(count).map((_, at) => at),
};

/** Builds rules that must be valid. */
export function rulesOf(text: string, before?: string): string {
  const changed = changeRules(
    before,
    text.split(" ").map((word) => hashPasswordModifier(utf8Bytes(word), testSecrets)),
  );
  if ("problem" in changed) throw new Error(changed.problem);
  return changed.rules;
}
