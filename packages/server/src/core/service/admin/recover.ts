import { latin1, latin1Bytes, SherdError } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import {
  bulk,
  type CommandSpec,
  commandByName,
  err,
  errorReply,
  findSubcommand,
  type NodeHandlers,
  OK,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type ClusterMap, decodeMap } from "../../replication/cluster/index.ts";
import { decodeHaltOrder, encodeSurvey } from "../../replication/recovery/index.ts";
import type { AdminSources, Caller } from "./sources.ts";

const USAGE = err("expected SURVEY, HALT order, APPLY map or CANCEL; use `sherd cluster recover`");
const NEEDS_SETUSER = errorReply(
  "NOPERM",
  "A recovery reads and replaces the ACL users, so the user also needs +acl|setuser",
);
const NOT_OPENED = err(
  "the node has not opened its data of an old format level. Name the lost nodes in `sherd cluster upgrade --finish --without NAME` first",
);
/** No step has a longer name. */
const STEP_BYTES_MAX = 16;

const replyOf = (error: string | undefined): Reply => (error === undefined ? OK : err(error));

function apply({ recovery }: NodeApi, bytes: Uint8Array): Reply {
  let map: ClusterMap;
  try {
    map = decodeMap(bytes, "the command");
  } catch (error) {
    if (error instanceof SherdError) return err(`${error.detail} Use \`sherd cluster recover\`.`);
    throw error;
  }
  return replyOf(recovery.apply(map));
}

function recover(node: NodeApi, [name, argument, ...rest]: readonly Uint8Array[]): Reply {
  const { recovery } = node;
  const step = latin1((name as Uint8Array).subarray(0, STEP_BYTES_MAX)).toLowerCase();
  if (recovery.mustOpenFirst) return NOT_OPENED;
  if (argument === undefined) {
    if (step === "survey") return bulk(encodeSurvey(recovery.survey()));
    return step === "cancel" ? replyOf(recovery.cancel()) : USAGE;
  }
  if (rest.length > 0) return USAGE;
  const order = step === "halt" ? decodeHaltOrder(argument) : undefined;
  if (order !== undefined) return replyOf(recovery.halt(order));
  return step === "apply" ? apply(node, argument) : USAGE;
}

/**
 * A recovery reads and replaces the cluster map, which contains the ACL users. The permission `+cluster` alone is not
 * enough for that, because applications and read-only users commonly have it.
 */
function mayChangeUsers(user: User | undefined): boolean {
  const acl = commandByName(latin1Bytes("acl")) as CommandSpec;
  return user?.commands.has(findSubcommand(acl, latin1Bytes("setuser")) as CommandSpec) === true;
}

/** The steps of `sherd cluster recover`. Each concerns only this node, so none needs a quorum. */
export const recoverHandlers = ({ node, access }: AdminSources): NodeHandlers<Caller> => ({
  "cluster|recover": (args, { user }) =>
    mayChangeUsers(user ?? access.lastKnownAnonymousUser) ? recover(node, args) : NEEDS_SETUSER,
});
