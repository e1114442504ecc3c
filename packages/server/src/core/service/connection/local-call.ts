import type { User } from "../../execution/acl/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { CommandSpec, ErrorReply } from "../../execution/commands/index.ts";
import type { SessionHeader } from "../../execution/state-machine/index.ts";
import { checkReadOnly } from "../keyspace/index.ts";
import { checkPermission } from "./checks/index.ts";
import { type Client, isExpensive, type SharedState } from "./state/index.ts";

/** A local command with its arguments, which is all that is needed to start it later. */
export interface LocalCall {
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  /** The session and sequence number of an EXEC that is wrapped in SHERD.ONCE. */
  readonly sessionHeader: SessionHeader | undefined;
}

/** Returns an error if a call that was allowed for `user` when it arrived is no longer allowed. */
export function recheckCall(
  client: Client,
  shared: SharedState,
  { spec, args }: LocalCall,
  user: User | undefined,
): ErrorReply | undefined {
  const denied = client.user === user ? undefined : checkPermission(client, shared, spec, args);
  // The command may have waited for an EXEC that contained SUBSCRIBE. In RESP2, few commands are allowed after that.
  return denied ?? client.subscriber?.checkCommand(spec, args) ?? checkReadOnly(client, shared.node, spec, args);
}

/** Returns the result of `run`, or undefined if the node makes the call wait. The client is then woken later. */
export function runUnlessHeld(
  client: Client & ScheduledWork,
  shared: SharedState,
  { spec, args }: LocalCall,
  run: () => boolean,
): boolean | undefined {
  if (shared.pause.holdsCommand(spec, args) || !shared.node.slowdown.admits(client, spec, args)) return undefined;
  // The wait for deliveries comes last, because passing it uses up the client's turn.
  const runInTurn = (): boolean | undefined => (shared.waitsForDeliveries(client, spec, args) ? undefined : run());
  // Only work that is expensive on this node, such as INFO, needs admission control here. A local command with an
  // opcode, such as BLPOP, does its work on shards, which apply admission control themselves.
  return spec.opcode === 0 && isExpensive(spec, shared.pubsub)
    ? shared.node.admission.runIfAdmitted(client, runInTurn)
    : runInTurn();
}
