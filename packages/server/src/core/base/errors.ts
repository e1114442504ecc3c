/**
 * The errors that sherd reports to users and operators. Each entry maps a stable code to advice. The code that throws
 * the error adds the details. `docs/run/errors.md` is generated from this table, and a test checks that it is current.
 */
export const errorCatalogue = {
  // --- Opening a data directory
  SHERD_DATA_IN_USE:
    "Another process is using this data directory. Stop that process, or start this node with another directory.",
  SHERD_DATA_OTHER_CLUSTER:
    "The data directory belongs to another cluster. Start with that cluster's file, or with an empty directory.",
  SHERD_DATA_OTHER_NODE:
    "The data directory belongs to another node. Start with that node's name, or with an empty directory.",
  SHERD_DATA_FORMAT:
    "This version cannot read the format of the data. Start the version of sherd that wrote it. If that is this version, the file is corrupt (docs/guide/runbook.md, Data is corrupt).",
  SHERD_DATA_EMPTIED:
    "This is not the data directory with which the node ran before. Restore the original directory. If it is lost, run `sherd cluster replace NAME` with this node's name, then start the node with an empty directory (docs/run/operations.md, A lost node). Only if you want to delete all data and begin again, empty the directories of all nodes, and run `sherd permit` for them.",
  SHERD_DATA_OLDER_COPY:
    "This directory is an outdated copy. The node has run since the copy was made, so the copy lacks Raft votes and log entries. If the node runs elsewhere, leave this copy stopped, and make a test system from a backup instead. Otherwise start with the newest directory. If it is lost, run `sherd cluster replace NAME` with this node's name, then start the node with an empty directory (docs/run/operations.md, A lost node).",
  SHERD_DATA_COPIED:
    "The cluster uses another copy of this directory, and two copies of one node could lose acknowledged writes. Leave this one stopped, and change nothing on the running nodes. To make a test system, start a new cluster, and fill it from a backup with `sherd restore`. If this is the directory that you meant to use, keep it (docs/run/operations.md, Copies of a cluster).",
  SHERD_DATA_OUTLIVED:
    "The cluster was bootstrapped again while this node was down, so the node's data belongs to the previous cluster. Start the node with an empty directory to join the new cluster. Keep the old directory if you may need its data: the other nodes do not have it.",
  SHERD_JOIN_REFUSED:
    "The cluster rejected the node's join request. Correct the reported cause, then start the node again.",
  SHERD_NODE_REMOVED:
    "This node was removed from the cluster, and other nodes hold its data. Leave it stopped; you can delete its directory. To add the host again, start a node with an empty directory and --join. If `sherd cluster recover` declared this node lost, its directory may hold writes that the other nodes lack. In that case, keep the directory elsewhere, and start the node under its old name with an empty directory (docs/run/recovery.md).",
  SHERD_DATA_FOREIGN_FILE: "The directory contains files that sherd did not create. Choose an empty directory.",
  SHERD_DATA_OWNER:
    "Start the node as the owner of its data directory. Alternatively, create the directory and give it, but not its parents, to the user that runs the node (chown -R USER DIRECTORY).",
  // --- The write-ahead log and the disk
  SHERD_LOG_DAMAGED:
    "A part of the write-ahead log is corrupt or lost. Keep the directory and leave the node stopped: the other nodes serve its shards. To restore the node, run `sherd cluster replace NAME` with this node's name, then start the node with an empty directory (docs/run/operations.md, A lost node).",
  SHERD_LOG_GAP:
    "Entries are missing between the stored data and the start of the write-ahead log. If the node is running, leave it running: it rebuilds the replica from the other nodes, which serve the shard meanwhile. If the node does not start, keep its directory, run `sherd cluster replace NAME` with this node's name, then start the node with an empty directory (docs/run/operations.md, A lost node).",
  SHERD_LOG_ENTRY_TOO_LARGE:
    "An entry exceeds the maximum size of a frame in the write-ahead log. This is a bug: please report it.",
  SHERD_DISK_WRITE_FAILED:
    "A write or sync failed, and the node has stopped because it cannot guarantee durability. Check the disk, then start the node again.",
  SHERD_DISK_FULL:
    "The disk is full and the node has stopped. Free some space, then start the node again. No acknowledged write is lost.",
  SHERD_DISK_HANGS:
    "A write to the write-ahead log timed out and the node has stopped. Check the disk, then start the node again.",
  SHERD_DISK_READ_FAILED:
    "A read from the data directory failed. Check the disk, then start the node again. If the file is corrupt, see docs/run/operations.md, Corrupt data.",
  // --- The store
  SHERD_STORE_DAMAGED:
    "Stored data is missing or corrupt. If the node is running, leave it running: it rebuilds the replica from the other nodes, which serve the shard meanwhile. If the node does not start, keep its directory, run `sherd cluster replace NAME` with this node's name, then start the node with an empty directory (docs/run/operations.md, A lost node).",
  SHERD_ROW_DAMAGED:
    "A row's checksum does not match. Leave the node running: it rebuilds the replica from the other nodes, which serve the shard meanwhile.",
  SHERD_ENGINE_FAILED: "The storage engine failed and the node has stopped. Check the disk, then start the node again.",
  SHERD_ENGINE_OUT_OF_MEMORY:
    "The node has stopped, and its files are intact. Check the memory limits of the host and of the process, then start the node again. If the engine was near its own limit of 4096 MiB, lower the setting memoryMib, which makes its caches smaller, and please report it.",
  SHERD_REPLICA_DIVERGED:
    "The group's history has split, probably because another node was restored from an old copy. This node may have the only copy of acknowledged writes, and keeps its files. Stop it, save its data with `sherd export FILE --data DIRECTORY`, and then choose a side (docs/run/verify.md, A split history).",
  SHERD_REPLICA_MISMATCH:
    "This replica's rows differed from those of a majority, because of a bug or faulty hardware. Leave the node running: it rebuilds the replica from the other nodes. `sherd cluster verify` names the keys (docs/run/verify.md).",
  SHERD_REPLICA_REMOVED: "The replica has moved to another node. No action is needed.",
  // --- Applying log entries
  SHERD_INTERNAL_ERROR:
    "A bug in sherd made a command throw an exception before it had changed anything. The node goes on. Please report the stack trace in the node's log.",
  SHERD_STACK_TOO_SMALL:
    "Scripts need Node's default stack size of 984 KB. Start the process without --stack-size. In a worker thread, set resourceLimits.stackSizeMb to 1 or more.",
  SHERD_APPLY_FAILED:
    "This is a bug in sherd; please report it with the node's diagnostic log. Restart the node. If the command fails again, the next start stops only that replica, and `sherd cluster resume` brings it back (docs/run/failed-commands.md).",
  SHERD_REPLICA_DISCARDED:
    "The replica has discarded its rows because of a failed command, and is rebuilt from the other replicas. No action is needed.",
  SHERD_COMMAND_SKIPPED:
    "The command made the replicas of its shard fail, and an operator has skipped it. Do not send it again before a fixed release is installed.",
  SHERD_ENTRY_UNREADABLE:
    "A log entry cannot be decoded, so this replica has stopped. Check whether the nodes run different versions of sherd.",
  // --- Commands. These two texts are part of the replies of applied log entries, which must be the same in every release.
  SHERD_VALUES_TOO_LARGE:
    "Nothing was done. Name fewer keys in one command, or in one EXEC, of which the values are needed.",
  SHERD_TRANSACTION_TOO_COSTLY:
    "Nothing was done. Send fewer commands over large values, or of LCS, in one EXEC: the node does nothing else while it runs.",
  // --- Peers
  SHERD_PEER_OTHER_CLUSTER:
    "The node at this address belongs to another cluster. Check the cluster file and the addresses. To add a node to that cluster, start it with `sherd node --join`. If it replaces a lost node, run `sherd cluster replace NAME` first.",
  SHERD_PEER_VERSION:
    "A peer runs a version that cannot work with this one. Stop all nodes, and then start them with the newer version. A rolling upgrade needs 0.10.0 (docs/guide/upgrade.md).",
  SHERD_LEVEL_TOO_LOW:
    "The cluster uses formats that this version does not support. The node's data is intact. Start the node on the same directory, with the version that the other nodes run (docs/guide/upgrade.md).",
  SHERD_LEVEL_NOT_YET:
    "The command was not executed, because nodes of an older version could not read what it writes. Run `sherd cluster upgrade` for details (docs/guide/upgrade.md).",
  SHERD_PEER_SAME_ID:
    "Two processes with different data directories, or with copies of one, use the same node id. Stop the process that does not belong to the cluster. If a node has just moved to another address, this ends by itself.",
  SHERD_PEER_SECRET:
    "A cluster with a password and without node certificates connects only nodes that prove its secret. Give all nodes of a new cluster the same requirePass or aclFile, and the same version of sherd. Start a node that is new to a running cluster with the output of `sherd cluster token` in SHERD_JOIN_TOKEN. If the address is not that of your node, another program is using the peer port (docs/guide/security.md, Nodes without certificates).",
  SHERD_PEERS_DAMAGED:
    "The file of known peers is corrupt. Restore it. Alternatively, if no node has lost its data directory, delete the file and start with --seeds.",
  SHERD_PEER_FRAME:
    "A peer sent an invalid frame, and the connection was closed. Check that only sherd nodes connect to the peer port.",
  // --- Configuration and security
  SHERD_CONFIG_INVALID: "Correct the configuration and try again.",
  SHERD_ADDRESS_IN_USE: "The address is in use. Choose another port, or stop the process that listens on it.",
  SHERD_TLS_CERTIFICATE:
    "The certificate, its key or the CA certificates cannot be used. Correct the reported file (docs/run/access-control.md).",
  SHERD_TLS_HANDSHAKE:
    "The TLS handshake failed. Check that both sides use TLS, and check their certificates (docs/run/access-control.md).",
  SHERD_INSECURE:
    "Any client that can reach this address could read and change all data. Give the nodes TLS certificates, and require a password or a certificate from clients (docs/run/access-control.md). If the network is trusted, pass --insecure.",
  SHERD_CLUSTER_FILE: "The cluster file cannot be used. Correct it and try again.",
  // --- The command line
  SHERD_UNREACHABLE:
    "No node replied at the given addresses. Check that the cluster is running, that the ports are correct, and that --url, SHERD_URL or --host names one of its nodes.",
  SHERD_TLS_MISMATCH:
    "If the port uses TLS, pass --tls, or --ca FILE for a private certificate authority. Otherwise omit --tls, --ca, --cert, --key and the last s of sherds://, rediss:// or https://, and pass --no-tls if certificate variables are set.",
  SHERD_NOT_ADMITTED:
    "The server requires authentication. Set SHERD_USER and SHERD_PASSWORD (or pass --user and --password) to the credentials of a user created with ACL SETUSER. For `sherd copy`, use --from-user and --from-password, or --to-user and --to-password.",
  SHERD_CHECK_FAILED: "A reply from the store differs from the reference model. Please report it, with the seed.",
  SHERD_OPERATION_FAILED:
    "After a timeout or INDETERMINATE, a write may have taken effect. After any other error it has not.",
  SHERD_EXPORT_FILE: "The file could not be read or written. Correct the reported cause and run the command again.",
  SHERD_STORAGE_UNAVAILABLE:
    "The storage is unreachable, overloaded or full. Check it, and run the command again (docs/run/object-storage.md).",
  SHERD_STORAGE_REFUSED:
    "Check the location and its permissions, and for S3 also the endpoint, the region and the credentials (docs/run/object-storage.md).",
  SHERD_OBJECT_MISSING: "Check the name, and whether another program removes or replaces objects there.",
  SHERD_EXPORT_LINE:
    "The input was not written by `sherd export`, or was modified. If the input is a file, nothing was imported. If it is standard input, the keys before the reported line were imported (docs/run/data.md).",
  SHERD_EXPORT_CUT:
    "The export is incomplete: it was interrupted, or the file was truncated. If the input is a file, nothing was imported. If it is standard input, the keys received so far were imported (docs/run/data.md).",
  SHERD_SNAPSHOT_LOST:
    "The nodes no longer have the cluster snapshot that the export was reading. Either the export made no progress for 5 minutes, or a shard's replicas restarted, were replaced or ran short of disk space. Run the command again.",
  SHERD_BACKUP_CORRUPT:
    "The backup differs from what was written. Check the disk, and use another backup. `sherd backup --verify DIRECTORY` checks all backups in a directory.",
  SHERD_RDB_INVALID:
    "The RDB file or append-only file is corrupt, truncated or of an unknown version. Check it with redis-check-rdb or redis-check-aof.",
  SHERD_RDB_UNSUPPORTED:
    "The source has data or commands that sherd does not support. Remove them from the source, or leave them out with --skip-unsupported (docs/run/data.md).",
  SHERD_RDB_INCOMPLETE:
    "Some keys could not be exported, and an RDB file cannot be marked as incomplete, so the export was aborted. Correct the reported cause and run the command again.",
  SHERD_FOLLOW_REFUSED:
    "With --follow, `sherd copy` connects as a replica. The source must be a Redis or Valkey server that accepts replicas, and the user needs the ACL rules +psync +replconf +info. If that is not possible, stop all writes to the source and use `sherd copy` without --follow.",
  SHERD_REPLAY_STOPPED: "No write was applied twice or out of order (docs/run/data.md).",
  SHERD_INTERRUPTED: "A signal interrupted the command. Run it again.",
  SHERD_NOT_RESTORABLE: "Nothing was restored. `sherd restore SOURCE --list` shows what can be restored.",
  SHERD_NOT_PROMOTED: "Remove the cause, and repeat the promotion (docs/guide/standby.md).",
  SHERD_TARGET_NOT_EMPTY:
    "Nothing was restored. Use an empty cluster, or choose keys with --match. To continue an interrupted restore, pass --skip-existing. To undo a mistake and keep the later writes, use --undo (docs/guide/undo.md).",
  SHERD_LOCAL_CLUSTER:
    "This command needs a running local cluster and its data directory. Start one with `sherd start --data DIR` and pass the same DIR.",
  SHERD_NOT_WHOLE: "The cluster did not become healthy. Check `sherd status` and the nodes' logs.",
  SHERD_WRITE_LOST: "An acknowledged write was lost. Please report it, with the nodes' data directories and logs.",
  SHERD_NODE_FAILED: "A node exited and could not be restarted. See its log for the cause.",
  // --- Host agents (`sherd machine`)
  SHERD_MACHINE_UNREACHABLE:
    "Run `sherd machine --storage DIR` on that host, and pass the address and port that it listens on. If it uses TLS, present a node certificate with --ca, --cert and --key (docs/run/machines.md).",
  SHERD_MACHINE_REFUSED: "The host agent did not carry out the request. Correct the reported cause and try again.",
  SHERD_MACHINE_SECRET:
    "Run the command on the agent's host, as the agent's account or as root. To control agents from elsewhere without node certificates, give all of them and the command the same SHERD_MACHINE_SECRET, such as the output of `openssl rand -hex 32` (docs/run/machines.md, Access control).",
  SHERD_MACHINE_NO_NODE: "Run `sherd machine list` to see the nodes on a host.",
  SHERD_LOCATION_TAKEN:
    "To add or replace a host of the existing cluster, use `sherd cluster grow` (docs/run/machines.md). For a new cluster, choose another --storage-loc.",
  SHERD_LOCATION_KEPT:
    "Nothing was removed. Stop the nodes with `sherd machine stop NAME`. To delete their data permanently, add --delete-data.",
  SHERD_PROCESS_STAYS:
    "A process that cannot be killed is usually blocked on disk I/O: check the disk. A process of another container or user must be stopped from that container or by that user.",
} as const;

export type ErrorCode = keyof typeof errorCatalogue;

/** An error with a stable code. `detail` states what happened and names the shard, file or address. */
export class SherdError extends Error {
  override readonly name = "SherdError";
  readonly code: ErrorCode;
  readonly detail: string;
  /** What to do. It is the catalogue's advice for the code, unless `options.advice` gives more specific advice. */
  readonly advice: string;
  /** A step that destroys data, as a clause that says what it destroys. The message offers it after all other advice. */
  declare readonly lastResort?: string;

  constructor(
    code: ErrorCode,
    detail: string,
    options?: { cause?: unknown; advice?: string | undefined; lastResort?: string | undefined },
  ) {
    const [advice, lastResort] = [options?.advice ?? errorCatalogue[code], options?.lastResort];
    super(`${code}: ${detail} ${advice}${lastResort === undefined ? "" : ` As a last resort, ${lastResort}`}`, options);
    if (lastResort !== undefined) this.lastResort = lastResort;
    this.code = code;
    this.detail = detail;
    this.advice = advice;
  }
}
