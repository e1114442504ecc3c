import { type ErrorCode, LEVEL_1 } from "../base/index.ts";
import type { DirectoryLevels } from "../replication/cluster/index.ts";
import type { Hello } from "./codec.ts";
import type { PeerStream } from "./stream.ts";

/** The format levels that this node advertises in its hello. A version that supports only level 1 advertises none. */
export const advertisedLevels = ({ newest, marks: { least } }: DirectoryLevels, begun: boolean): Hello["levels"] =>
  newest === LEVEL_1 ? undefined : { newest, least, begun };

/**
 * Checks that this node supports the format level that the sender requires. `refuses us`: it does not, and the sender
 * will send a refusal once it has this node's hello. Otherwise the data directory is durably marked with the required
 * level before this function returns: data of a higher level must never reach a directory that an older version would
 * open.
 */
export function negotiateLevels(own: DirectoryLevels, { levels }: Hello): "fits" | "refuses us" {
  const least = levels?.least ?? LEVEL_1;
  if (least > own.newest) return "refuses us";
  own.raise(least, []);
  return "fits";
}

/** Returns the reason to refuse the peer `name` if it does not support the format level that this node requires. */
export function tooOld(
  own: DirectoryLevels,
  { newest }: PeerStream,
  name: string,
): { readonly code: ErrorCode; readonly detail: string } | undefined {
  const { least } = own.marks;
  if (newest >= least) return undefined;
  const detail = `the cluster was upgraded to level ${least}, and node ${name} runs a version of sherd that supports only format level ${newest}.`;
  if (newest > LEVEL_1) return { code: "SHERD_LEVEL_TOO_LOW", detail };
  // Release 0.1.0 lacks SHERD_LEVEL_TOO_LOW. It shuts down on the code below, but appends advice that does not apply
  // here.
  const advice =
    "Its data is intact: start the version that the other nodes run on the same directory. Ignore the advice that follows.";
  return { code: "SHERD_DATA_OLDER_COPY", detail: `${detail} ${advice}` };
}
