import { type ErrorCode, LEVEL_SERVED_MIN, rulesAt } from "../base/index.ts";
import type { DirectoryLevels } from "../replication/cluster/index.ts";
import type { Hello } from "./codec.ts";
import type { Starts } from "./starts.ts";
import type { PeerStream } from "./stream.ts";

/** The format levels that this node advertises in its hello. */
export const advertisedLevels = (
  { newest, minPeerLevel }: DirectoryLevels,
  isBootstrapped: boolean,
  starts: Starts,
): Hello["levels"] => ({ newest, minPeerLevel, isBootstrapped, ...(rulesAt(newest).identifiesStarts && { starts }) });

/**
 * Records durably in the data directory that the cluster uses the format level that the sender requires. Data of a
 * higher level must never reach a directory that an older version would open. Returns false if this node does not
 * support the level. The sender then refuses this node once it has this node's hello.
 */
export function adoptRequiredLevel(own: DirectoryLevels, { levels }: Hello): boolean {
  if (levels === undefined) return true;
  if (levels.minPeerLevel > own.newest) return false;
  own.raise(levels.minPeerLevel, []);
  return true;
}

/**
 * Returns the reason to refuse the peer `name` if it does not support the format level that this node requires.
 *
 * SHERD_LEVEL_TOO_LOW ends the peer's process. So it is not used while the old nodes can still serve without this one,
 * as they do if an operator begins a rolling upgrade from too old a release.
 */
export function tooOld(
  { minPeerLevel }: DirectoryLevels,
  { peerLevel }: PeerStream,
  name: string,
): { readonly code: ErrorCode; readonly detail: string } | undefined {
  if (peerLevel >= Math.max(minPeerLevel, LEVEL_SERVED_MIN)) return undefined;
  const old = `node ${name} runs a version of sherd that supports only format level ${peerLevel}`;
  if (peerLevel < minPeerLevel)
    return { code: "SHERD_LEVEL_TOO_LOW", detail: `the cluster was upgraded to level ${minPeerLevel}, and ${old}.` };
  return { code: "SHERD_PEER_VERSION", detail: `${old}.` };
}
