import { type GroupId, groupId, type Index, index, latin1 } from "../../base/index.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import {
  AsyncReply,
  err,
  errorReply,
  NOT_AN_INTEGER,
  type NodeHandler,
  type NodeHandlers,
  OK,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import { type NodeApi, TIME_WITHDRAWN } from "../../node/index.ts";
import type { Caller } from "./sources.ts";

const NAME_BYTES_MAX = 64;
const LEASE_GROUPS_MAX = 32_768;

const NEEDS_ACL_LIST = errorReply("NOPERM", "To read the users, the user must be allowed to run ACL LIST");
const LEASE_TOO_LARGE = err(`a lease has a name of up to ${NAME_BYTES_MAX} bytes and up to ${LEASE_GROUPS_MAX} groups`);

type Args = readonly Uint8Array[];
type Result = Reply | AsyncReply;

function numberOf(bytes: Uint8Array | undefined): number | undefined {
  const text = bytes !== undefined && bytes.length <= 15 ? latin1(bytes) : "";
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

function groupOf(bytes: Uint8Array | undefined): GroupId | undefined {
  const number = numberOf(bytes);
  return number !== undefined && number < 2 ** 32 ? groupId(number) : undefined;
}

const nameOf = ([name]: Args): string => latin1((name as Uint8Array).subarray(0, NAME_BYTES_MAX + 1));

function replyLater(start: (done: (reply: Reply) => void) => void): AsyncReply {
  const asyncReply = new AsyncReply();
  start((reply) => asyncReply.complete(reply));
  return asyncReply;
}

function readMap({ archive }: NodeApi, [option, ...rest]: Args, { user }: Caller): Result {
  const withUsers = option !== undefined;
  if (rest.length > 0 || (withUsers && word(option) !== "users")) return SYNTAX_ERROR;
  const mayListUsers = user === undefined || commandsOf("acl|list")?.every((spec) => user.commands.has(spec)) === true;
  return withUsers && !mayListUsers ? NEEDS_ACL_LIST : replyLater((done) => archive.map(done, withUsers));
}

function readLog({ archive }: NodeApi, args: Args): Result {
  const [group, from, bytesMax] = [groupOf(args[0]), numberOf(args[1]), numberOf(args[2])];
  if (group === undefined || from === undefined || bytesMax === undefined) return NOT_AN_INTEGER;
  return replyLater((done) => archive.readLog(group, index(from), bytesMax, done));
}

function openRows({ archive }: NodeApi, args: Args): Result {
  const group = groupOf(args[0]);
  return group === undefined ? NOT_AN_INTEGER : replyLater((done) => archive.openRows(group, done));
}

function readChunk({ archive }: NodeApi, args: Args): Result {
  const number = numberOf(args[1]);
  if (number === undefined) return NOT_AN_INTEGER;
  return replyLater((done) => archive.snapshots.chunk(nameOf(args), number, done));
}

function closeRows({ archive }: NodeApi, args: Args): Result {
  archive.snapshots.close(nameOf(args));
  return OK;
}

function setRole({ archive }: NodeApi, [, role, ...id]: Args): Result {
  const name = word(role as Uint8Array);
  if (id.length !== 1 || (name !== "waiting" && name !== "active")) return SYNTAX_ERROR;
  archive.leases.setWaiting(nameOf(id), name === "waiting");
  return OK;
}

function renewLease(node: NodeApi, args: Args): Result {
  const [name, restorableToMs] = [nameOf(args), numberOf(args[1])];
  if (args.length % 2 !== 0) return setRole(node, args);
  if (name.length > NAME_BYTES_MAX || args.length / 2 - 1 > LEASE_GROUPS_MAX) return LEASE_TOO_LARGE;
  if (restorableToMs === undefined) return NOT_AN_INTEGER;
  const keepFrom = new Map<GroupId, Index>();
  for (let at = 2; at < args.length; at += 2) {
    const [group, from] = [groupOf(args[at]), numberOf(args[at + 1])];
    if (group === undefined || from === undefined) return NOT_AN_INTEGER;
    keepFrom.set(group, index(from));
  }
  return node.archive.leases.renew(name, keepFrom, restorableToMs === TIME_WITHDRAWN ? "withdrawn" : restorableToMs);
}

/** The subcommands of SHERD.ARCHIVE. The caller must check that the user may read all keys. */
export function archiveHandlers(node: NodeApi): NodeHandlers<Caller> {
  const ofArchiver =
    (handler: (node: NodeApi, args: Args, client: Caller) => Result): NodeHandler<Caller> =>
    (args, client) => {
      client.readsArchive = true;
      return handler(node, args, client);
    };
  return {
    "sherd.archive|chunk": ofArchiver(readChunk),
    "sherd.archive|close": ofArchiver(closeRows),
    "sherd.archive|forget": ofArchiver(() => replyLater((done) => node.archive.leases.forget(done))),
    "sherd.archive|lease": ofArchiver(renewLease),
    "sherd.archive|log": ofArchiver(readLog),
    "sherd.archive|map": ofArchiver(readMap),
    "sherd.archive|open": ofArchiver(openRows),
  };
}
