import { setTimeout as sleep } from "node:timers/promises";
import { SherdError, TICK_MS } from "../core/base/index.ts";
import type { Env, Network } from "../core/env/index.ts";
import { type ClusterMap, type JoinReply, mayBootstrap } from "../core/replication/cluster/index.ts";
import { JoinClient } from "../core/transport/index.ts";
import { memberIdOf } from "./identity.ts";
import type { JoinState, NodeConfig } from "./node-config.ts";

/** The interval between the join requests of a new node. */
const JOIN_RETRY_MS = 1_000;
/** The first rejection is retried, because the contacted node may not have seen an operator's latest command yet. */
const REFUSALS_MIN = 2;
/** The number of rounds after which a node that cannot bootstrap reports that it reached no member of the cluster. */
const ATTEMPTS_MAX = 30;
const BEGUN_ADVICE =
  "If any node still has its data, start it and check the addresses. If the cluster comes from `sherd init` and has never run, run `install --new-cluster` on each of its hosts. If all data is lost, create a new cluster file with `sherd plan`, empty the data directories, and restore a backup (docs/guide/backup.md, After the loss of all nodes).";

/**
 * Decides whether a node with a new directory joins or bootstraps, and returns its final configuration.
 *
 * The node sends a join request to every seed. Its name may belong to a node whose directory was lost. In that case it
 * rejoins under a new id, which has cast no votes and acknowledged no entries. If no seed knows of an existing cluster,
 * the node bootstraps together with the others in its cluster file. Throws SHERD_DATA_EMPTIED or SHERD_JOIN_REFUSED if
 * the cluster rejects the node.
 */
export async function joinOrBootstrap(
  config: NodeConfig,
  env: Env,
  network: Pick<Network, "dial">,
): Promise<NodeConfig> {
  const { joinState } = config;
  const alone = config.seeds.length === 0;
  if (joinState === undefined || (alone && joinState.begun === undefined)) return config;
  for (let attempts = 1, refusals = 0; ; attempts += 1) {
    const { verdicts, otherPlan } = await askWithAnyPlan(joinState, (state) => ask(config, state, env, network));
    // Only a cluster that exists gives these replies.
    if (verdicts.some(({ kind }) => kind === "in" || kind === "no")) joinState.removePermit();
    const admitted = verdicts.find(({ kind }) => kind === "in");
    if (admitted !== undefined) return { ...config, ...joinState.recordAdmission(admitted.cluster) };
    const refusal = verdicts.find(({ kind }) => kind === "no");
    const other = verdicts.find(({ kind }) => kind === "other");
    if (refusal !== undefined) {
      refusals += 1;
      const why = `${refusal.detail}.`;
      if (refusals >= REFUSALS_MIN && !joinState.onOperatorNeeded(why)) {
        throw new SherdError(joinState.plan === undefined ? "SHERD_JOIN_REFUSED" : "SHERD_DATA_EMPTIED", why);
      }
    } else if (other !== undefined) {
      const detail = `${other.detail}, a node of cluster ${other.cluster}, uses an address listed in the cluster file of ${config.name}.`;
      throw new SherdError("SHERD_PEER_OTHER_CLUSTER", detail);
    } else if (joinState.plan !== undefined && mayBootstrap(verdicts, joinState.begun !== undefined)) {
      if (otherPlan === undefined) return config;
      joinState.recordPlan(otherPlan);
      return { ...config, plan: otherPlan, clusterId: otherPlan.clusterId };
    } else if (alone || attempts >= ATTEMPTS_MAX) {
      const asked = alone
        ? `${config.name} has no address of another node (--seeds)`
        : `No node at ${config.seeds.join(", ")} could admit ${config.name}`;
      const why = `${asked}${joinState.begun === undefined ? "" : `, and it cannot bootstrap a cluster: ${joinState.begun}`}.`;
      const advice = joinState.begun === undefined ? undefined : BEGUN_ADVICE;
      if (!joinState.onOperatorNeeded(why)) throw new SherdError("SHERD_UNREACHABLE", why, { advice });
    }
    await sleep(JOIN_RETRY_MS);
  }
}

/** If a running cluster does not recognize the node's own plan, tries the other plans. */
async function askWithAnyPlan(
  state: JoinState,
  askAs: (state: JoinState) => Promise<readonly JoinReply[]>,
): Promise<{ readonly verdicts: readonly JoinReply[]; readonly otherPlan?: ClusterMap }> {
  const isForeign = ({ kind }: JoinReply): boolean => kind === "other";
  const first = await askAs(state);
  if (state.plan === undefined || !first.some(isForeign)) return { verdicts: first };
  for (const otherPlan of state.otherPlans()) {
    const verdicts = await askAs({ ...state, plan: { ...state.plan, cluster: otherPlan.clusterId } });
    // A node that has not bootstrapped replies `begin` to any plan.
    if (!verdicts.some(isForeign) && verdicts.some(({ kind }) => kind !== "begin")) return { verdicts, otherPlan };
  }
  return { verdicts: first };
}

async function ask(
  { name, addresses, bootCounter, directoryId: directory, zone, machine, seeds }: NodeConfig,
  { plan, token }: JoinState,
  env: Env,
  network: Pick<Network, "dial">,
): Promise<readonly JoinReply[]> {
  const info = { id: memberIdOf(directory), name, addresses, bootCounter, directory, zone, machine };
  const request = { info, ...(plan && { plan }), ...(token !== undefined && { token }) };
  let ticks: NodeJS.Timeout | undefined;
  try {
    return await new Promise((resolve) => {
      const joinClient = new JoinClient(env, network, seeds, request, resolve);
      ticks = setInterval(() => joinClient.tick(), TICK_MS);
    });
  } finally {
    clearInterval(ticks);
  }
}
