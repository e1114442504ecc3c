import { bootCounter, type DirectoryId, directoryId, type NodeId, nodeId, TICK_MS } from "sherd/core/base";
import { DirectoryLevels, NEW_DIRECTORY, type NodeInfo } from "sherd/core/replication/cluster";
import { JoinClient, openPeers } from "sherd/core/transport";
import type { Cluster } from "../cluster.ts";
import { SimEnv, SimProcess } from "../node/index.ts";
import type { Random } from "../world/index.ts";

const GUESSED_SECRET = "0".repeat(64);
const JOIN_TICKS = 10;

const addressOf = ({ addresses }: NodeInfo): string => `${addresses.host}:${addresses.peerPort}`;

/** Whom a stranger claims to be. It listens at that node's address. */
export interface Disguise {
  readonly node: NodeInfo;
  /** The node's real directory id, if the stranger has learned it. */
  readonly directory?: DirectoryId | undefined;
}

/** A program of another account, which has the cluster file. It runs sherd's transport, and keeps asking to join. */
export class Stranger {
  /** What the cluster should have kept from it. */
  readonly gains: Set<string> = new Set();
  /** The number of join replies that have refused it. */
  refusals = 0;
  readonly #process: SimProcess;

  /** `host` is the node id under which the network knows the stranger's host. */
  constructor({ world, network, plan }: Cluster, host: NodeId, random: Random, { node, directory }: Disguise) {
    const process = new SimProcess("stranger", world, { ended: () => network.unbind(host, true), mayEnd: () => false });
    this.#process = process;
    const clocks = { steadyRate: 1, steadyOffsetMs: 0, wallOffsetMs: 0 };
    const env = new SimEnv(world, process, clocks, random.stream("env"));
    const bound = network.bind(host, addressOf(node), (body) => process.run(body));
    const own = directory ?? directoryId("5".repeat(40));
    const info = { ...node, directory: own, bootCounter: bootCounter(2 ** 40) };
    const self = { ...info, nodeId: node.id, clusterId: plan.clusterId, directoryId: own };
    const keys = random.chance(0.5) ? [GUESSED_SECRET] : [];
    const levels = new DirectoryLevels(NEW_DIRECTORY, () => {});
    const options = { self, map: plan, seeds: [], levels, credentials: { otherSecrets: keys } };
    const nameOf = (id: NodeId): string => plan.nodes.get(id)?.name ?? id;
    const askToJoin = (): JoinClient => {
      const claim = random.chance(0.5) ? { plan: { cluster: plan.clusterId, node: node.id } } : {};
      const request = { info: { ...info, id: nodeId(own), name: "guest" }, ...claim };
      const seeds = [...plan.nodes.values()].filter(({ id }) => id !== node.id).map(addressOf);
      const onReplies: ConstructorParameters<typeof JoinClient>[4] = (replies) => {
        for (const { kind, secret } of replies) {
          if (kind === "in" || kind === "free" || secret !== undefined) this.gains.add(`the join reply ${kind}`);
          if (kind === "no") this.refusals += 1;
        }
      };
      return new JoinClient(env, bound, seeds, request, onReplies, { keys, expectsProof: false });
    };
    process.run(() => {
      const peers = openPeers(env, bound, { readFile: () => undefined, writeFile: () => {} }, options, {
        onMessage: (from) => this.gains.add(`a message from ${nameOf(from)}`),
        onUp: (peer) => this.gains.add(`a link to ${nameOf(peer)}`),
        onFragment: () => {},
        onDown: () => {},
        onRefused: () => {},
      });
      const joins: JoinClient[] = [];
      const tick = (count: number): void => {
        if (count % JOIN_TICKS === 0) joins.push(askToJoin());
        peers.tick(1);
        for (const join of joins) join.tick();
        env.setTimer(TICK_MS, () => tick(count + 1));
      };
      tick(0);
    });
  }

  stop(): void {
    this.#process.crash("process");
  }
}
