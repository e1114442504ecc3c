import { admitNode, emptyMap, NEW_DIRECTORY, PRESET_SETTINGS } from "sherd/core/replication/cluster";
import { Cluster } from "./cluster.ts";
import { ScriptedClient } from "./cut-off/index.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { makePlan } from "./plan.ts";
import { Violation, type World } from "./world/index.ts";

export const PRESET = "preset";

const HAS_SETTINGS = "a node serves clients only with the cluster's settings";
const KIB = 1024;
const WAIT_MS_MAX = 30_000;

/** Returns the number of replies. Throws a `Violation` if an invariant is broken. */
export const playPreset = (world: World, { sabotage }: { readonly sabotage?: Sabotage }): number =>
  new Run(world, sabotage).play();

class Run {
  readonly #world: World;
  readonly #cluster: Cluster;
  #replies = 0;

  constructor(world: World, sabotage: Sabotage | undefined) {
    this.#world = world;
    const shards = 1 + world.random.stream(PRESET).below(3);
    this.#cluster = new Cluster(world, {
      nodes: 3,
      shards,
      spares: 1,
      plan: { ...makePlan(3, shards, 3), settings: PRESET_SETTINGS.redis },
      sabotage,
      serverInfoOf: () => ({ respPortMode: undefined }),
      network: {
        latencyMs: [0.1, 5],
        lossProbability: 0,
        reorderProbability: 0,
        duplicateProbability: 0,
        lateProbability: 0,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 512 * KIB, frameBytesMax: 256 * KIB },
        store: { cacheBytesMax: 1024 * KIB },
      },
      diskWriteMs: [0.1, 5],
      engineMs: [0.02, 1],
      newDirectoryLevels: NEW_DIRECTORY,
    });
  }

  play(): number {
    const { hosts, spares, network } = this.#cluster;
    const [first, spare] = [hosts[0], spares[0]] as [SimHost, SimHost];
    this.#cluster.start();
    for (const host of hosts) this.#checkSettings(host);
    this.#await("the bootstrap", () => hosts.every(({ node }) => node?.inspect().ready === true));

    this.#admit(spare, first);
    this.#isolate(spare);
    spare.start();
    this.#checkSettings(spare, true);
    network.heal();
    this.#await("the join", () => spare.node?.inspect().ready === true);
    this.#checkSettings(spare);

    for (const host of [spare, first]) {
      host.process?.crash("power");
      host.start();
      this.#checkSettings(host, true);
      this.#await("the restart", () => host.node?.inspect().ready === true);
      this.#checkSettings(host);
    }

    const subscriber = new ScriptedClient(this.#world, spare).send("subscribe news");
    this.#isolate(spare);
    this.#await("the end of a stranded connection", () => subscriber.isClosed);
    return this.#replies;
  }

  #admit(spare: SimHost, { node, process }: SimHost): void {
    const claim = { certified: true, tokenHash: undefined, nowMs: 0 };
    process?.run(() =>
      node?.changeMembers(
        (draft) => admitNode(draft, spare.info, claim),
        () => {},
      ),
    );
    this.#await("the admission", () => node?.map.nodes.has(spare.info.id) === true);
    if (node !== undefined) spare.plan = emptyMap(node.map.clusterId);
  }

  /** Asks as soon as the node accepts connections. */
  #checkSettings(host: SimHost, mayBeLoading = false): void {
    this.#await(`the start of ${host.name}`, () => host.node !== undefined);
    const client = new ScriptedClient(this.#world, host).send(
      "hello 2",
      "cluster myid",
      "sherd.option ordered-pipelines",
    );
    const expected = ["mode standalone", "ERR", "yes"];
    this.#await("the replies", () => client.replies.length === expected.length);
    this.#replies += expected.length;
    for (const [at, text] of expected.entries()) {
      const reply = client.replies[at] as string;
      if (!reply.includes(text) && !(mayBeLoading && reply === "LOADING"))
        throw new Violation(HAS_SETTINGS, `${host.name}: ${client.history}`);
    }
  }

  #isolate({ info }: SimHost): void {
    for (const other of this.#cluster.hosts) {
      this.#cluster.network.block(info.id, other.info.id);
      this.#cluster.network.block(other.info.id, info.id);
    }
  }

  #await(what: string, isReached: () => boolean): void {
    this.#world.run(this.#world.nowMs + WAIT_MS_MAX, isReached);
    if (!isReached())
      throw new Violation("a cluster with a preset makes progress", `${what}: not within ${WAIT_MS_MAX} ms`);
  }
}
