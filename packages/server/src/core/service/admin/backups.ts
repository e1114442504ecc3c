import {
  AsyncReply,
  err,
  errorReply,
  integer,
  NIL,
  NOT_AN_INTEGER,
  type NodeHandler,
  type NodeHandlers,
  OK,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import { clusterSnapshotHandlers } from "../keyspace/index.ts";
import { archiveHandlers } from "./archive.ts";
import type { AdminSources, Caller } from "./sources.ts";
import { standbyHandlers } from "./standby.ts";

/** The time of a backup may be at most this far ahead of the node's clock. A later time would hide missing backups. */
const CLOCK_AHEAD_MS_MAX = 60_000;

const NEEDS_ALL_KEYS = errorReply(
  "NOPERM",
  "A cluster snapshot contains all keys, so the user needs the key pattern ~* or %R~*",
);
const IN_FUTURE = err("the time of the backup is in the future");

function lastBackup({ node, serverInfo }: AdminSources, [time, ...rest]: readonly Uint8Array[]): Reply | AsyncReply {
  const recorded = (): Reply => (node.map.lastBackupAtMs === undefined ? NIL : integer(node.map.lastBackupAtMs));
  if (time === undefined) return recorded();
  if (rest.length > 0) return SYNTAX_ERROR;
  const nowMs = Math.floor(serverInfo.wallMs());
  const atMs = word(time) === "now" ? nowMs : parseInt64(time);
  if (atMs === undefined || atMs < 0) return NOT_AN_INTEGER;
  if (atMs > nowMs + CLOCK_AHEAD_MS_MAX) return IN_FUTURE;
  const asyncReply = new AsyncReply();
  node.recordBackup(Number(atMs), (reply) => asyncReply.complete(reply === OK ? recorded() : reply));
  return asyncReply;
}

/** The command names no keys, so the ACL's key patterns would not restrict it. */
const forAllKeys =
  (handler: NodeHandler<Caller>): NodeHandler<Caller> =>
  (args, client) => {
    const { user } = client;
    return user?.keys === undefined || user.rules.split(" ").includes("%R~*") ? handler(args, client) : NEEDS_ALL_KEYS;
  };

/** The commands with which `sherd export` and `sherd backup` read all data, and report a finished backup, and those of a standby. */
export function backupHandlers(sources: AdminSources): NodeHandlers<Caller> {
  const snapshots = clusterSnapshotHandlers(sources.node, (count) => sources.serverInfo.secrets.randomBytes(count));
  const readers: NodeHandlers<Caller> = { ...snapshots, ...archiveHandlers(sources.node) };
  return {
    ...Object.fromEntries(Object.entries(readers).map(([name, handler]) => [name, forAllKeys(handler)])),
    ...standbyHandlers(sources.node),
    "sherd.lastbackup": (args) => lastBackup(sources, args),
  };
}
