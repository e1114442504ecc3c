import { admitNode, emptyMap, PRESET_SETTINGS } from "sherd/core/replication/cluster";
import { ScriptedClient } from "./cut-off/index.ts";
import { Harness, type Setup } from "./harness.ts";
import { reliableNetwork } from "./network/index.ts";
import type { SimHost } from "./node/index.ts";
import { makePlan } from "./plan.ts";
import type { DriverOptions } from "./run-options.ts";
import { Violation, type World } from "./world/index.ts";

export const PRESET = "preset";

const HAS_SETTINGS = "a node serves clients only with the cluster's settings";
const PATIENCE = { invariant: "a cluster with a preset makes progress", msMax: 30_000 };

/** Returns the number of replies. Throws a `Violation` if an invariant is broken. */
export const playPreset = (world: World, options: DriverOptions): number => new Run(world, options).play();

class Run extends Harness {
  #replies = 0;

  constructor(world: World, { sabotage }: DriverOptions) {
    const shards = 1 + world.random.stream(PRESET).below(3);
    const setup: Setup = {
      shards,
      spares: 1,
      plan: { ...makePlan(3, shards, 3), settings: PRESET_SETTINGS.redis },
      sabotage,
      serverInfoOf: () => ({ respPortMode: undefined }),
      network: reliableNetwork(0.1, 5),
      diskWriteMs: [0.1, 5],
    };
    super(world, setup, PATIENCE);
  }

  play(): number {
    const { hosts, spares, network } = this.cluster;
    const [first, spare] = [hosts[0], spares[0]] as [SimHost, SimHost];
    this.cluster.start();
    for (const host of hosts) this.#checkSettings(host);
    this.waitUntil("the bootstrap", () => hosts.every(({ node }) => node?.inspect().ready === true));

    this.#admit(spare, first);
    this.isolate(spare);
    spare.start();
    this.#checkSettings(spare, true);
    network.heal();
    this.waitUntil("the join", () => spare.node?.inspect().ready === true);
    this.#checkSettings(spare);

    for (const host of [spare, first]) {
      host.process?.crash("power");
      host.start();
      this.#checkSettings(host, true);
      this.waitUntil("the restart", () => host.node?.inspect().ready === true);
      this.#checkSettings(host);
    }

    const subscriber = new ScriptedClient(this.world, spare).send("subscribe news");
    this.isolate(spare);
    this.waitUntil("the end of a stranded connection", () => subscriber.isClosed);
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
    this.waitUntil("the admission", () => node?.map.nodes.has(spare.info.id) === true);
    if (node !== undefined) spare.plan = emptyMap(node.map.clusterId);
  }

  /** Asks as soon as the node accepts connections. */
  #checkSettings(host: SimHost, mayBeLoading = false): void {
    this.waitUntil(`the start of ${host.name}`, () => host.node !== undefined);
    const client = new ScriptedClient(this.world, host).send(
      "hello 2",
      "cluster myid",
      "sherd.option ordered-pipelines",
    );
    const expected = ["mode standalone", "ERR", "yes"];
    this.waitUntil("the replies", () => client.replies.length === expected.length);
    this.#replies += expected.length;
    for (const [at, text] of expected.entries()) {
      const reply = client.replies[at] as string;
      if (!reply.includes(text) && !(mayBeLoading && reply === "LOADING"))
        throw new Violation(HAS_SETTINGS, `${host.name}: ${client.history}`);
    }
  }
}
