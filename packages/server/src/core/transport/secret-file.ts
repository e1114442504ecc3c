import { failsJsonChecksum, SherdError, utf8Bytes, withJsonChecksum } from "../base/index.ts";
import {
  fromJson,
  isCount,
  isPeerSecret,
  objectWith,
  optional,
  type PeerSecret,
} from "../replication/cluster/index.ts";
import type { PeersDisk } from "./types.ts";

export const SECRET_FILE = "secret";
const FORMAT = 1;

/** The content of the file `secret`. A node needs it before it can get the cluster map from a peer. */
export interface SavedSecret {
  readonly secret?: PeerSecret | undefined;
  /** The version of the map from which `secret` was taken, or 0 if it came with a join reply. */
  readonly version: number;
  /** True if the node has bootstrapped its cluster with a password in its settings. */
  readonly isFormedWithPassword?: true | undefined;
}

const isSaved = objectWith({
  format: (format) => format === FORMAT,
  secret: optional(isPeerSecret),
  version: isCount,
});

/** Throws SHERD_DATA_FORMAT if the file is unreadable, because ignoring it would open the peer port. */
export function readSavedSecret(disk: Pick<PeersDisk, "readFile">): SavedSecret {
  const bytes = disk.readFile(SECRET_FILE);
  if (bytes === undefined) return { version: 0 };
  const plain = failsJsonChecksum(bytes) ? undefined : fromJson(bytes);
  if (!isSaved(plain))
    throw new SherdError("SHERD_DATA_FORMAT", `The file ${SECRET_FILE} in the data directory cannot be read.`);
  const { secret, version, isFormedWithPassword } = plain as SavedSecret;
  return { secret, version, isFormedWithPassword };
}

export function saveSecret(disk: Pick<PeersDisk, "writeFile">, saved: SavedSecret): void {
  disk.writeFile(SECRET_FILE, withJsonChecksum(utf8Bytes(JSON.stringify({ format: FORMAT, ...saved }))));
}
