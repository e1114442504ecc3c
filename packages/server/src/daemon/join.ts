import { setTimeout as sleep } from "node:timers/promises";
import { SherdError, TICK_MS } from "../core/base/index.ts";
import type { Env, Network } from "../core/env/index.ts";
import { type ClusterMap, type JoinReply, mayBootstrap } from "../core/replication/cluster/index.ts";
import { JoinClient } from "../core/transport/index.ts";
import { memberIdOf } from "./identity.ts";
import type { JoinState, NodeConfig } from "./node-config.ts";
import { joinCredentialsOf, storeSecretOf } from "./peer-credentials.ts";

/** The interval between the join requests of a new node. */
const JOIN_RETRY_MS = 1_000;
/** The first rejection is retried, because the contacted node may not have seen an operator's latest command yet. */
const REFUSALS_MIN = 2;
/** The number of rounds after which a node that cannot bootstrap reports that it reached no member of the cluster. */
const ATTEMPTS_MAX = 30;
/** The number of rounds without a member's reply after which an initial node says that it lacks a permit. */
const SILENT_ROUNDS_MIN = 5;

/**
 * Decides whether a node with a new directory joins or bootstraps, and returns its final configuration.
 *
 * The node sends a join request to every seed. Its name may belong to a node whose directory was lost. In that case it
 * rejoins under a new id, which has cast no votes and acknowledged no entries. If no seed knows of an existing cluster,
 * the node bootstraps together with the others in its cluster file, or waits if that needs a permit. Throws
 * SHERD_DATA_EMPTIED or SHERD_JOIN_REFUSED if the cluster rejects the node.
 */
export async function joinOrBootstrap(
  config: NodeConfig,
  env: Env,
  network: Pick<Network, "dial">,
  onLackingPermit?: () => Promise<void>,
): Promise<NodeConfig> {
  const { joinState } = config;
  const alone = config.seeds.length === 0;
  if (joinState === undefined || (alone && joinState.begun() === undefined)) return config;
  for (let attempts = 1, refusals = 0, silences = 0; ; attempts += 1) {
    const { verdicts, otherPlan } = await askWithAnyPlan(joinState, (state) => ask(config, state, env, network));
    const begun = joinState.begun();
    silences = verdicts.every(({ kind }) => kind === "begin") ? silences + 1 : 0;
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
    } else if (joinState.plan !== undefined && mayBootstrap(verdicts, begun !== undefined)) {
      if (otherPlan === undefined) return config;
      joinState.recordPlan(otherPlan);
      return { ...config, plan: otherPlan, clusterId: otherPlan.clusterId };
    } else if (reportNoMember(config, joinState, { begun, attempts, silences })) {
      await onLackingPermit?.();
    }
    await sleep(JOIN_RETRY_MS);
  }
}

/**
 * Says why the node waits, once it has asked for long enough, and returns whether it waits for a permit. Throws
 * SHERD_UNREACHABLE if it must not wait any longer.
 */
function reportNoMember(
  { name, seeds }: NodeConfig,
  state: JoinState,
  { begun, attempts, silences }: { begun: string | undefined; attempts: number; silences: number },
): boolean {
  const alone = seeds.length === 0;
  const isolated = state.plan === undefined ? "has no address of another node (--seeds)" : "has no data";
  const asked = alone ? `${name} ${isolated}` : `No node at ${seeds.join(", ")} could admit ${name}, which has no data`;
  const why = `${asked}${begun === undefined ? "" : `, and it cannot bootstrap a cluster: ${begun}`}.`;
  const advice = begun === undefined ? undefined : state.begunAdvice;
  const lacksPermit = begun !== undefined && state.plan !== undefined && (alone || silences >= SILENT_ROUNDS_MIN);
  if (lacksPermit && state.onNoCluster(`${why} ${advice}`)) return true;
  if ((alone || attempts >= ATTEMPTS_MAX) && !state.onOperatorNeeded(why))
    throw new SherdError("SHERD_UNREACHABLE", why, { advice });
  return false;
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
  config: NodeConfig,
  { plan, token: given }: JoinState,
  env: Env,
  network: Pick<Network, "dial">,
): Promise<readonly JoinReply[]> {
  const { name, addresses, bootCounter, directoryId: directory, zone, machine, seeds } = config;
  const { token, ...keys } = joinCredentialsOf(config, given);
  const info = { id: memberIdOf(directory), name, addresses, bootCounter, directory, zone, machine };
  const request = { info, ...(plan && { plan }), ...(token !== undefined && { token }) };
  let ticks: NodeJS.Timeout | undefined;
  try {
    const replies = await new Promise<readonly JoinReply[]>((resolve) => {
      const joinClient = new JoinClient(env, network, seeds, request, resolve, keys);
      ticks = setInterval(() => joinClient.tick(), TICK_MS);
    });
    storeSecretOf(replies, config.dataDirectory);
    return replies;
  } finally {
    clearInterval(ticks);
  }
}
