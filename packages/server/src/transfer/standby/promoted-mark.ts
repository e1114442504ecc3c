/* A Redis remembers its promotion as a script, until it restarts. Unlike a key, that does not show in its data. */
import { createHash } from "node:crypto";
import { requireInteger, requireList, type Store } from "../data/index.ts";
import { askTarget } from "./target-checks.ts";

const MARK = "return 'promoted by sherd'";

export async function markPromoted(redis: Store): Promise<void> {
  await askTarget(redis, "SCRIPT", "LOAD", MARK);
}

export async function isMarkedPromoted(redis: Store): Promise<boolean> {
  const [exists] = requireList(
    await askTarget(redis, "SCRIPT", "EXISTS", createHash("sha1").update(MARK).digest("hex")),
  );
  return requireInteger(exists) === 1;
}

/** Call this before a load, which brings the source's scripts. */
export async function unmarkPromoted(redis: Store): Promise<void> {
  if (await isMarkedPromoted(redis)) await askTarget(redis, "SCRIPT", "FLUSH");
}
