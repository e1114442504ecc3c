import { type ErrorCode, LEVEL_1, rulesAt } from "../base/index.ts";
import type { DirectoryLevels } from "../replication/cluster/index.ts";
import type { Hello } from "./codec.ts";
import type { Starts } from "./starts.ts";
import type { PeerStream } from "./stream.ts";

/** The format levels that this node advertises in its hello. A version that supports only level 1 advertises none. */
export const advertisedLevels = (
  { newest, minPeerLevel }: DirectoryLevels,
  isBootstrapped: boolean,
  starts: Starts,
): Hello["levels"] =>
  newest === LEVEL_1
    ? undefined
    : { newest, minPeerLevel, isBootstrapped, ...(rulesAt(newest).identifiesStarts && { starts }) };

/**
 * Records durably in the data directory that the cluster uses the format level that the sender requires. Data of a
 * higher level must never reach a directory that an older version would open. Returns false if this node does not
 * support the level. The sender then refuses this node once it has this node's hello.
 */
export function adoptRequiredLevel(own: DirectoryLevels, { levels }: Hello): boolean {
  const requiredLevel = levels?.minPeerLevel ?? LEVEL_1;
  if (requiredLevel > own.newest) return false;
  own.raise(requiredLevel, []);
  return true;
}

/** Returns the reason to refuse the peer `name` if it does not support the format level that this node requires. */
export function tooOld(
  own: DirectoryLevels,
  { peerLevel }: PeerStream,
  name: string,
): { readonly code: ErrorCode; readonly detail: string } | undefined {
  const { minPeerLevel } = own;
  if (peerLevel >= minPeerLevel) return undefined;
  const detail = `the cluster was upgraded to level ${minPeerLevel}, and node ${name} runs a version of sherd that supports only format level ${peerLevel}.`;
  if (peerLevel > LEVEL_1) return { code: "SHERD_LEVEL_TOO_LOW", detail };
  // Release 0.1.0 lacks SHERD_LEVEL_TOO_LOW. It shuts down on the code below, but appends advice that does not apply
  // here.
  const advice =
    "Its data is intact: start the version that the other nodes run on the same directory. Ignore the advice that follows.";
  return { code: "SHERD_DATA_OLDER_COPY", detail: `${detail} ${advice}` };
}
