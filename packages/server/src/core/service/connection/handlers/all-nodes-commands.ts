import { assert, latin1, latin1Bytes, type Rule } from "../../../base/index.ts";
import { databaseOfChannel, mayUseDatabase } from "../../../execution/acl/index.ts";
import { array, bulk, integer, OK, type Reply, verbatim } from "../../../execution/commands/index.ts";
import type { ClientStatisticsSource } from "../../admin/index.ts";
import { channelList, subscriberCounts } from "../../pubsub/index.ts";
import type { Client, SharedState } from "../state/index.ts";
import { kill, list, NO_SUCH_CLIENT, pause, unblock } from "./client.ts";
import { filtersByUser } from "./client-filter.ts";

/** One node's part of a reply, as JSON. Bytes are decoded as latin1. */
export type Part = number | string | readonly Part[] | { readonly error: string };

/** A command that every node runs on its own clients. */
export interface AllNodesCommand {
  readonly hasEffect?: true;
  /** Until this rule holds, the command covers only one node. */
  readonly rule?: Rule;
  /**
   * Whether these arguments take a user's access away. The command then covers all nodes in every mode and on both
   * ports, acts on those that it reaches, and succeeds only if it has reached all members.
   */
  revokesAccess?(args: readonly Uint8Array[]): boolean;
  /** `caller` is undefined on the other nodes. */
  run(
    args: readonly Uint8Array[],
    shared: SharedState,
    caller: Client | undefined,
    clients: ClientStatisticsSource,
  ): Reply;
  /** No part is an error. */
  merge(parts: readonly Part[], args: readonly Uint8Array[], caller: Client): Reply;
}

export function partOf(reply: Reply): Part {
  if (reply.type === "error") return { error: reply.text };
  if (reply.type === "array") return reply.items.map(partOf);
  if (reply.type === "integer") return Number(reply.value);
  if (reply.type === "bulk") return latin1(reply.bytes);
  assert(reply.type === "simple" || reply.type === "verbatim", "the reply of a command for all nodes has a JSON form");
  return reply.text;
}

const sum = (parts: readonly unknown[]): number => parts.reduce<number>((total, part) => total + Number(part), 0);
const union = (parts: readonly Part[]): Set<string> => new Set((parts as readonly string[][]).flat());
const nameList = (names: Iterable<string>): Reply => array(Array.from(names, (name) => bulk(latin1Bytes(name))));

const channels = (sharded: boolean): AllNodesCommand => ({
  run: (args, { pubsub }) => channelList(pubsub, sharded)(args),
  merge: (parts, _, { user }) =>
    nameList([...union(parts)].filter((name) => mayUseDatabase(user, databaseOfChannel(name)))),
});

const subscribers = (sharded: boolean): AllNodesCommand => ({
  run: (args, { pubsub }) => subscriberCounts(pubsub, sharded)(args),
  merge: (parts, args) =>
    array(args.flatMap((name, at) => [bulk(name), integer(sum(parts.map((part) => (part as Part[])[2 * at + 1])))])),
});

export const ALL_NODES_COMMANDS: ReadonlyMap<string, AllNodesCommand> = new Map(
  Object.entries<AllNodesCommand>({
    "pubsub|channels": channels(false),
    "pubsub|shardchannels": channels(true),
    "pubsub|numsub": subscribers(false),
    "pubsub|shardnumsub": subscribers(true),
    "pubsub|numpat": {
      run: (_, { pubsub }) => nameList(pubsub.patterns),
      merge: (parts) => integer(union(parts).size),
    },
    "client|list": { run: list, merge: (parts) => verbatim((parts as readonly string[]).join("")) },
    "client|kill": {
      hasEffect: true,
      revokesAccess: filtersByUser,
      run(args, shared, caller) {
        const reply = kill(args, caller, shared);
        return args.length === 1 ? integer(Number(reply === OK)) : reply;
      },
      merge(parts, args) {
        if (args.length > 1) return integer(sum(parts));
        return sum(parts) > 0 ? OK : NO_SUCH_CLIENT;
      },
    },
    "config|resetstat": {
      hasEffect: true,
      rule: "sharesNodeParameters",
      run(_args, { sinceReset }, _caller, { counts }) {
        sinceReset.reset(counts);
        return OK;
      },
      merge: () => OK,
    },
    "client|unblock": { hasEffect: true, run: unblock, merge: (parts) => integer(sum(parts)) },
    "client|pause": { hasEffect: true, run: pause, merge: () => OK },
    "client|unpause": {
      hasEffect: true,
      run(_, shared) {
        shared.unpause();
        return OK;
      },
      merge: () => OK,
    },
  }),
);
