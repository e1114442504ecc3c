import { latin1, SherdError } from "../../base/index.ts";
import { bulk, err, type NodeHandlers, OK, type Reply } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type ClusterMap, decodeMap } from "../../replication/cluster/index.ts";
import { decodeFreeze, encodeSurvey } from "../../replication/recovery/index.ts";

const USAGE = err("expected SURVEY, FREEZE order, APPLY map or CANCEL; use `sherd cluster recover`");
/** No step has a longer name. */
const STEP_BYTES_MAX = 16;

const replyOf = (refusal: string | undefined): Reply => (refusal === undefined ? OK : err(refusal));

function mapOf(bytes: Uint8Array): ClusterMap | undefined {
  try {
    return decodeMap(bytes, "the command");
  } catch (error) {
    // JSON that lacks the lists of a map fails with a TypeError.
    if (error instanceof SherdError || error instanceof TypeError) return undefined;
    throw error;
  }
}

function recover({ recovery }: NodeApi, [name, argument, ...rest]: readonly Uint8Array[]): Reply {
  const step = latin1((name as Uint8Array).subarray(0, STEP_BYTES_MAX)).toLowerCase();
  if (argument === undefined) {
    if (step === "survey") return bulk(encodeSurvey(recovery.survey()));
    return step === "cancel" ? replyOf(recovery.cancel()) : USAGE;
  }
  if (rest.length > 0) return USAGE;
  const freeze = step === "freeze" ? decodeFreeze(argument) : undefined;
  if (freeze !== undefined) return replyOf(recovery.freeze(freeze));
  const map = step === "apply" ? mapOf(argument) : undefined;
  return map === undefined ? USAGE : replyOf(recovery.apply(map));
}

/** The steps of `sherd cluster recover`. Each concerns only this node, so none needs a quorum. */
export const recoverHandlers = (node: NodeApi): NodeHandlers<unknown> => ({
  "cluster|recover": (args) => recover(node, args),
});
