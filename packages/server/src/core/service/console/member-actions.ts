import { commandsOf } from "../../execution/acl/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { drainNode, MembershipDraft, replaceNode, undrainNode } from "../../replication/cluster/index.ts";

const ACTIONS = ["drain", "fill", "remove", "replace"] as const;
export type MemberAction = (typeof ACTIONS)[number];

/** Returns the action with the command that carries it out, or undefined for an unknown name. */
export function memberActionOf(
  name: string,
): { readonly action: MemberAction; readonly spec: CommandSpec } | undefined {
  const action = ACTIONS.find((known) => known === name);
  return action && { action, spec: commandsOf(`cluster|${action}-node`)?.[0] as CommandSpec };
}

/** Tries the action on a copy of this node's map, and returns the reason why the cluster would refuse it. */
export function checkMemberAction(
  action: MemberAction,
  name: string,
  node: Pick<NodeApi, "id" | "map" | "isUp">,
): string | undefined {
  const draft = new MembershipDraft(node.map);
  if (action === "replace") return replaceNode(draft, name, (id) => id === node.id || node.isUp(id));
  if (action === "fill") return undrainNode(draft, name);
  return drainNode(draft, name, action === "drain" ? "drained" : "removed");
}
