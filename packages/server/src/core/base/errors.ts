/**
 * Every error a person can meet: a stable code, what happened (filled in where it is thrown) and what to do.
 * `docs/run/errors.md` is generated from this table and checked in CI.
 */
export const errorCatalogue = {
  // --- starting on a data directory
  SHERD_DATA_IN_USE: "Another process uses this data directory. Stop it, or start this node on another directory.",
  SHERD_DATA_OTHER_CLUSTER:
    "The data directory belongs to another cluster. Start with that cluster's file, or with an empty directory.",
  SHERD_DATA_OTHER_NODE:
    "The data directory belongs to another node. Start it under its own name, or with an empty directory.",
  SHERD_DATA_FORMAT:
    "The data was written in a format that this version does not read. Start the version of sherd that wrote it.",
  SHERD_DATA_EMPTIED:
    "The cluster knows this node with other data. Put the directory back that it had. If that is lost for good: run `sherd cluster replace NAME` with the node's name, and start the node with an empty directory (docs/run/operations.md, A lost node). To begin the whole cluster anew, empty the directories of all nodes.",
  SHERD_DATA_OLDER_COPY:
    "The cluster has met a later start of this node, so this directory is an old copy and lacks votes and entries. Start the newest directory. If that is lost for good: run `sherd cluster replace NAME` with the node's name, and start the node with an empty directory (docs/run/operations.md, A lost node).",
  SHERD_DATA_OUTLIVED:
    "The cluster was begun anew while this node was away, and the node's data is of the cluster before. Start it with an empty directory, and it belongs to the new one. Keep the old directory if you may need what is in it: the others do not have it.",
  SHERD_JOIN_REFUSED: "The cluster does not let the node in. The message says what is to be done.",
  SHERD_NODE_REMOVED:
    "The cluster goes on without this node, and has its data elsewhere. Leave it stopped; its directory can be deleted. To let the machine in again, start it with an empty directory and --join.",
  SHERD_DATA_FOREIGN_FILE: "The directory holds files that are not sherd's. Choose an empty directory.",
  SHERD_DATA_OWNER:
    "Start the node as the owner of its data directory; or make that directory, and give it, but nothing above it, to the user that the node runs as (chown -R USER DIRECTORY).",
  // --- the log
  SHERD_LOG_DAMAGED:
    "A record in the middle of the log is damaged. Keep the directory and leave the node stopped: the other nodes serve its shards. `sherd cluster replace` lets it come back with an empty directory and all data (docs/run/operations.md, A lost node).",
  SHERD_LOG_GAP:
    "The log begins after what the store holds. A node that runs goes on: leave it running, and the replica is made anew from the others, which serve its shard. One that refuses to start: keep the directory and leave it stopped. `sherd cluster replace` lets it come back with an empty directory and all data (docs/run/operations.md, A lost node).",
  SHERD_LOG_ENTRY_TOO_LARGE: "An entry is larger than a log frame may be. This is a bug: please report it.",
  SHERD_DISK_WRITE_FAILED:
    "A write or sync failed, so nothing more can be promised and the node has stopped. Check the disk, then start the node again.",
  SHERD_DISK_FULL:
    "The disk is full and the node has stopped. Free some space, then start the node again; nothing acknowledged is lost.",
  SHERD_DISK_HANGS:
    "A log write did not end in time and the node has stopped. Check the disk, then start the node again.",
  SHERD_DISK_READ_FAILED:
    "A read from the data directory failed. Check the disk, then start the node again; if the file is damaged, see docs/run/operations.md, A damaged node.",
  // --- the store
  SHERD_STORE_DAMAGED:
    "The store lost or damaged rows it had made durable. A node that runs goes on: leave it running, and the replica is made anew from the others, which serve its shard. One that refuses to start: keep the directory and leave it stopped. `sherd cluster replace` lets it come back with an empty directory and all data (docs/run/operations.md, A lost node).",
  SHERD_ROW_DAMAGED:
    "A row's checksum does not match. Leave the node running: the replica is made anew from the others, which serve the shard meanwhile.",
  SHERD_ENGINE_FAILED: "The storage engine failed and the node has stopped. Check the disk, then start the node again.",
  SHERD_SNAPSHOT_DAMAGED: "A snapshot chunk's checksum does not match; the transfer starts again.",
  SHERD_REPLICA_REMOVED: "The replica's place is on another node now. Nothing is to be done.",
  // --- entries
  SHERD_STACK_TOO_SMALL:
    "Scripts run with Node's usual stack of 984 KB. Start the process without --stack-size, or a worker thread with resourceLimits.stackSizeMb of 1 or more.",
  SHERD_ENTRY_UNREADABLE:
    "A replicated entry cannot be decoded, so this replica has stopped. Nodes of different versions may be mixed; check their versions.",
  // --- commands
  SHERD_VALUES_TOO_LARGE:
    "Nothing was done. Name fewer keys in one command, or in one EXEC, of which the values are needed.",
  SHERD_TRANSACTION_TOO_COSTLY:
    "Nothing was done. Send fewer commands over large values, or of LCS, in one EXEC: the node does nothing else while it runs.",
  // --- peers
  SHERD_PEER_OTHER_CLUSTER:
    "A node of another cluster answered at this address. Check the cluster file and the addresses. If the node is to belong to that cluster: `sherd node --join` lets it in; if it is to take the place of a lost one there, run `sherd cluster replace NAME` first.",
  SHERD_PEER_VERSION: "A peer speaks another version of the peer protocol. Upgrade the older node.",
  SHERD_LEVEL_TOO_LOW:
    "The cluster uses formats that this version does not know. Start the version that the other nodes run on the same directory: its data is sound (docs/run/upgrade.md).",
  SHERD_LEVEL_NOT_YET:
    "Nothing was done, because nodes of an older version could not read what the command writes. `sherd cluster upgrade` says more (docs/run/upgrade.md).",
  SHERD_PEER_SAME_ID: "Another process runs under this node's id, with other data. Stop the one that does not belong.",
  SHERD_PEERS_DAMAGED:
    "The file of known peers is damaged. Restore it; or, if no node has lost its data directory, remove it and start with seeds.",
  SHERD_PEER_FRAME: "A peer sent something that is not a valid frame; the connection was closed.",
  // --- configuration
  SHERD_CONFIG_INVALID: "The configuration is not valid. The message names the place.",
  SHERD_ADDRESS_IN_USE: "The address is in use. Choose another port, or stop what listens there.",
  SHERD_TLS_CERTIFICATE:
    "The certificate, its key or its authorities cannot be used. Put the file right; the message names it (docs/run/security.md).",
  SHERD_TLS_HANDSHAKE:
    "A connection was not made because its TLS handshake failed. Check that both sides speak TLS, and their certificates (docs/run/security.md).",
  SHERD_INSECURE:
    "Anybody who reaches this address could read and change everything. Give certificates, or users with passwords where only clients connect (docs/run/security.md); or --insecure, if the network itself keeps strangers away.",
  SHERD_CLUSTER_FILE: "The cluster file cannot be used. The message names the place.",
  SHERD_UNREACHABLE:
    "No node answered at the given addresses. Check that the cluster runs and the ports are right; --host is where one of its nodes is.",
  SHERD_TLS_MISMATCH:
    "Give --tls where the port speaks TLS, or --ca FILE if its certificate is from an authority of your own; leave --tls, --ca, --cert and --key out where it does not.",
  SHERD_NOT_ADMITTED:
    "The store wants to know who asks. Set SHERD_USER and SHERD_PASSWORD (or give --user and --password) as ACL SETUSER has them.",
  SHERD_CHECK_FAILED: "An answer of the store differs from the dictionary. Please report it, with the seed.",
  SHERD_OPERATION_FAILED:
    "The message has the reason. After a timeout or INDETERMINATE, a write may have taken effect; after other errors it has not.",
  SHERD_EXPORT_FILE: "The file could not be read or written. The message says why.",
  SHERD_EXPORT_LINE:
    "The file is not an export, or was changed. Nothing of a file was imported; of standard input, what stood before the line (docs/run/data.md).",
  SHERD_EXPORT_CUT:
    "The export has no end: it was interrupted, or the file was cut short. Nothing of a file was imported; of standard input, what there was (docs/run/data.md).",
  SHERD_INTERRUPTED: "A signal asked for it. Run the command again.",
  SHERD_LOCAL_CLUSTER:
    "This needs a running cluster of this machine and its data directory. Start one with `sherd start --data DIR` and give the same DIR.",
  SHERD_NOT_WHOLE: "The cluster did not become whole again. Look at `sherd status` and at the nodes' logs.",
  SHERD_WRITE_LOST: "An acknowledged write is gone. Please report it, with the nodes' data directories and logs.",
  SHERD_NODE_FAILED: "A node ended and could not be brought back. Its log says why.",
  // --- machines
  SHERD_MACHINE_UNREACHABLE:
    "Run `sherd machine --storage DIR` there, and name the address and port on which it listens; if it has certificates, show one for nodes with --ca, --cert and --key (docs/run/machines.md).",
  SHERD_MACHINE_REFUSED: "It was not done. The message says why.",
  SHERD_MACHINE_NO_NODE: "`sherd machine list` shows the nodes that a machine has.",
  SHERD_LOCATION_TAKEN:
    "Choose another --storage-loc; or, if its data may go, `sherd machine remove NAME --delete-data`.",
  SHERD_LOCATION_KEPT:
    "Nothing was removed. Stop its nodes with `sherd machine stop NAME`; if their data may go for ever, add --delete-data.",
  SHERD_PROCESS_STAYS:
    "A process that the system does not end waits for its disk: check that. One of another container or user has to be ended there.",
  // --- that programs may name, and nothing raises
  SHERD_NOT_EMPTY: "Nothing raises it: `sherd check` has keys of its own, whatever else the store holds.",
  SHERD_UNCOUNTED: "Nothing raises it: `sherd check` does not count keys.",
} as const;

export type ErrorCode = keyof typeof errorCatalogue;

/** An error with a stable code. `detail` says what happened, and to which shard or file. */
export class SherdError extends Error {
  override readonly name = "SherdError";
  readonly code: ErrorCode;
  readonly detail: string;
  /** What to do about it. */
  readonly advice: string;

  constructor(code: ErrorCode, detail: string, options?: { cause?: unknown }) {
    super(`${code}: ${detail} ${errorCatalogue[code]}`, options);
    this.code = code;
    this.detail = detail;
    this.advice = errorCatalogue[code];
  }
}
