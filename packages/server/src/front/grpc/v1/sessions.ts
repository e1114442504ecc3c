import { CLIENT_SESSION_WINDOW, type GroupId, type Slot, withMultiSlotFlag } from "../../../core/base/index.ts";
import {
  bulk,
  type ErrorReply,
  err,
  errorReply,
  NEEDS_COORDINATOR,
  OK,
  type Reply,
} from "../../../core/execution/commands/index.ts";
import {
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  encodeSessionNumber,
  RANDOM_BASE_MIN,
  SESSION_ERROR,
  type SessionHeader,
  sessionIdOfBase,
} from "../../../core/execution/state-machine/index.ts";
import type { NodeApi } from "../../../core/node/index.ts";
import { oneSlotPerShard, sendToShards, slotsInScope } from "../../../core/service/keyspace/index.ts";
import type { Work } from "../call.ts";
import { type Command, GRPC_CLIENT } from "../command-work.ts";
import { encodeToken, NUMBER_MAX, randomBase, Token } from "./session-token.ts";

/** The message `sherd.v1.Once`. */
export interface Once {
  readonly session: Buffer;
  readonly number: string;
  readonly done_below: string;
}

const NO_SESSION = err("`session` is not a token that OpenSession returned");
const NO_NUMBER = err(
  `\`number\` and \`done_below\` start at 1, and done_below must be at most number and less than ${CLIENT_SESSION_WINDOW} below it`,
);
const NO_SHARD = err("the cluster has no shards yet; try again");

/** Returns a function that gives the write's session and sequence number on a shard, or undefined without `once`. */
export function sessionHeaderOf(once: Once | null): Command["sessionHeaderFor"] {
  if (once === null) return undefined;
  return (shard, maySlotsHaveMoved): SessionHeader | ErrorReply => {
    const token = Token.read(once.session);
    if (token === undefined) return NO_SESSION;
    const [number, below] = [Number(once.number), Number(once.done_below)];
    if (below < 1 || below > number || number > NUMBER_MAX || number - below >= CLIENT_SESSION_WINDOW) return NO_NUMBER;
    // After slots have moved, the token may lack the session's id on this shard, because the shard is newer than the
    // token, or has received a copy of the session. An id that is derived from the base works on every shard.
    const session =
      maySlotsHaveMoved && token.base >= RANDOM_BASE_MIN ? sessionIdOfBase(token.base) : token.sessionIdOn(shard);
    if (session === undefined) {
      const text = `shard ${shard} could not be reached when the session was opened; nothing was done, open a new session`;
      return errorReply(SESSION_ERROR.unknown, text);
    }
    return { session, sequence: token.base + number, ackedBelow: token.base + below, isFromClient: true };
  };
}

/** Opens one session on every shard, so that clients need not know which shard owns a key. */
export function openSession(node: NodeApi): Work {
  return work((complete) => {
    const base = randomBase();
    const sessions = new Map<GroupId, number>();
    sendToShards(GRPC_CLIENT, node, CLIENT_SESSION_OPEN, [encodeSessionNumber(base)], allShards(node), (replies) => {
      let unreachable: Reply = NO_SHARD;
      let refused: Reply | undefined;
      for (const [shard, reply] of replies) {
        if (reply.type === "integer") sessions.set(shard, Number(reply.value));
        else if (reply.type === "error" && UNREACHABLE.has(reply.kind)) unreachable = reply;
        else refused = reply;
      }
      // A shard that is down is left out, so that writes to the other shards need not wait for it.
      if (refused === undefined) return complete(sessions.size > 0 ? bulk(encodeToken(base, sessions)) : unreachable);
      const reason = refused;
      closeOnShards(node, base, sessions, () => complete(reason));
    });
  });
}

const UNREACHABLE: ReadonlySet<string> = new Set(["CLUSTERDOWN", "INDETERMINATE", NEEDS_COORDINATOR.kind]);

export function closeSession(node: NodeApi, session: Buffer): Work | Reply {
  const token = Token.read(session);
  if (token === undefined) return NO_SESSION;
  return work((complete) => {
    closeOnShards(node, token.base, new Map(token.sessions()), (replies) => {
      complete([...replies.values()].find(({ type }) => type === "error") ?? OK);
    });
  });
}

/** Opening and closing a session are safe to repeat, so an unknown outcome need not be reported as for a write. */
const work = (run: Work["run"]): Work => ({ bytes: 0, isWrite: false, isInSession: false, run });

type Replies = ReadonlyMap<GroupId, Reply>;

function closeOnShards(
  node: NodeApi,
  base: number,
  sessions: ReadonlyMap<GroupId, number>,
  done: (replies: Replies) => void,
) {
  const shards = new Map([...allShards(node)].filter(([shard]) => sessions.has(shard)));
  const argsFor = (shard: GroupId) => [sessions.get(shard) as number, base].map(encodeSessionNumber);
  sendToShards(GRPC_CLIENT, node, CLIENT_SESSION_CLOSE, argsFor, shards, done);
}

/** Includes the shards that are about to get their first slots. Such a shard may own slots before the map says so. */
function allShards(node: NodeApi): Map<GroupId, Slot> {
  const shards = oneSlotPerShard(slotsInScope(GRPC_CLIENT, node));
  for (const { group, from } of node.map.reshard?.target ?? []) if (!shards.has(group)) shards.set(group, from as Slot);
  // The flag makes a shard open the session even if it does not own the slot.
  for (const [group, slot] of shards) shards.set(group, withMultiSlotFlag(slot));
  return shards;
}
