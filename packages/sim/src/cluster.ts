import { readFileSync } from "node:fs";
import { latin1, SEEDS_MAX } from "sherd/core/base";
import { closeCollectionReaders } from "sherd/core/execution/commands";
import { LuaRuntimes } from "sherd/core/execution/scripting";
import { KEY_WAIT } from "sherd/core/execution/state-machine";
import {
  type ClusterMap,
  emptyMap,
  NEW_DIRECTORY,
  type NodeInfo,
  type RecordedLevels,
} from "sherd/core/replication/cluster";
import type { ComparisonLimits } from "sherd/core/replication/comparison";
import type { ServerInfo } from "sherd/core/service/admin";
import { Agreement, type Handovers } from "./checkers/index.ts";
import type { EngineKind } from "./engine/index.ts";
import {
  type FaultRecord,
  hostSource,
  networkSource,
  Observer,
  replicaSource,
  votersSource,
} from "./evidence/index.ts";
import { type NetworkOptions, SimNetwork } from "./network/index.ts";
import { drawComparisonLimits, type NodeWatcher, type Sabotage, SimHost, type Sizes } from "./node/index.ts";
import { makePlan, nodeInfo, shardOf } from "./plan.ts";
import { Recorder } from "./workload/index.ts";
import { World } from "./world/index.ts";

const WASM = new URL("../../server/wasm/raft-core.wasm", import.meta.url);
const WASM_FOLDER = new URL("../../server/wasm/", import.meta.url);
/**
 * Some scripts loop forever. With the production limit, they would dominate the time of a run. The modelled scripts
 * must not reach this limit, and need over 100 instructions for each element of a collection.
 */
const SCRIPT_INSTRUCTIONS_MAX = 200_000;

let wasm: Uint8Array | undefined;

/** Returns the production Raft core. The same array is returned every time, so the module is compiled only once. */
function raftCoreBytes(): Uint8Array {
  wasm ??= new Uint8Array(readFileSync(WASM));
  return wasm;
}

export interface ClusterOptions {
  readonly nodes: number;
  readonly shards: number;
  /** Overrides what the connections of the named node know about their process. */
  readonly serverInfoOf?: (name: string) => Partial<ServerInfo>;
  /** The replicas of each shard. Defaults to `nodes`. */
  readonly copies?: number;
  /** Replaces the bootstrap plan that follows from the numbers above. */
  readonly plan?: ClusterMap;
  /** The machines that the nodes declare, and then those of the spares. */
  readonly machines?: readonly string[];
  readonly zones?: readonly string[];
  /** Replaces the checkers that compare the replicas. */
  readonly watch?: (name: string) => NodeWatcher;
  /** The number of hosts that are not yet members. Defaults to 0. */
  readonly spares?: number | undefined;
  readonly network: NetworkOptions;
  readonly sizes: Sizes;
  /** By default, replicas are compared every few seconds. */
  readonly comparison?: ComparisonLimits;
  /** Unless this is set, the run fails if that comparison finds a difference. */
  readonly mayDiffer?: boolean;
  readonly diskWriteMs: readonly [number, number];
  readonly diskReadMs?: readonly [number, number] | undefined;
  /** Defaults to the in-memory engine. */
  readonly engine?: EngineKind | undefined;
  readonly engineMs: readonly [number, number];
  /** The format level markers of new data directories. Defaults to those of the current release. */
  readonly newDirectoryLevels?: RecordedLevels | undefined;
  readonly sabotage?: Sabotage | undefined;
}

/** The hosts of one simulated cluster and the checker that compares their replicas. The hosts are off until `start`. */
export class Cluster {
  readonly world: World;
  readonly plan: ClusterMap;
  readonly network: SimNetwork;
  /** The hosts of the bootstrap plan. */
  readonly hosts: readonly SimHost[];
  /** Hosts that are off and unknown to the cluster. */
  readonly spares: readonly SimHost[];
  readonly recorder: Recorder;
  readonly elections: readonly number[];
  readonly handovers: Handovers;
  readonly agreement: Agreement;
  readonly scripts: LuaRuntimes;
  /** What was wrong, when and where. `observer.watch` adds further sources. */
  readonly evidence: FaultRecord;
  readonly observer: Observer;

  constructor(world: World, options: ClusterOptions) {
    closeCollectionReaders();
    this.world = world;
    this.plan = options.plan ?? makePlan(options.nodes, options.shards, options.copies);
    const declared = (info: NodeInfo, at: number): NodeInfo => ({
      ...info,
      machine: options.machines?.[at],
      zone: options.zones?.[at] ?? info.zone,
    });
    const planned = [...this.plan.nodes.values()].map(declared);
    const spares = Array.from({ length: options.spares ?? 0 }, (_, at) =>
      declared(nodeInfo(options.nodes + at + 1), options.nodes + at),
    );
    this.network = new SimNetwork(
      world,
      [...planned, ...spares].map(({ id }) => id),
      options.network,
    );
    this.recorder = new Recorder(world);
    const agreement = new Agreement(world, (slot) => shardOf(this.plan, slot), options.sizes);
    this.agreement = agreement;
    this.elections = agreement.elections;
    this.handovers = agreement.handovers;
    // The nodes share one engine, because each engine reserves memory. Runs must not share it: compiling a script reads
    // the clock, so the scripts that an earlier run has left in the cache would change this one.
    this.scripts = new LuaRuntimes((file) => readFileSync(new URL(file, WASM_FOLDER)), latin1, {
      instructionsMax: SCRIPT_INSTRUCTIONS_MAX,
    });
    const comparison = options.comparison ?? drawComparisonLimits(world);
    const host = (info: NodeInfo, plan: ClusterMap): SimHost =>
      new SimHost({
        world,
        network: this.network,
        plan,
        info,
        wasm: raftCoreBytes(),
        scripts: this.scripts,
        serverInfo: options.serverInfoOf?.(info.name),
        sizes: options.sizes,
        comparison,
        mayDiffer: options.mayDiffer,
        diskWriteMs: options.diskWriteMs,
        diskReadMs: options.diskReadMs,
        engineKind: options.engine ?? "memory",
        engineMs: options.engineMs,
        newDirectoryLevels: options.newDirectoryLevels ?? NEW_DIRECTORY,
        watcher:
          options.watch?.(info.name) ?? this.#withKeyWaits(agreement.watch(info.name, () => this.#host(info.name))),
        sabotage: options.sabotage,
      });
    this.hosts = planned.map((info) => host(info, this.plan));
    this.spares = spares.map((info) => {
      const spare = host(info, emptyMap(this.plan.clusterId));
      spare.installed = false;
      spare.seeds = planned.slice(0, SEEDS_MAX).map(({ addresses }) => `${addresses.host}:${addresses.peerPort}`);
      return spare;
    });
    this.observer = this.#observe([...this.hosts, ...this.spares]);
    this.evidence = this.observer.record;
  }

  #observe(hosts: readonly SimHost[]): Observer {
    const { world, network, plan } = this;
    const observer = new Observer(world);
    for (const host of hosts) observer.watch(hostSource(world, host));
    observer.watch(networkSource(network, new Map(hosts.map(({ info, name }) => [info.id, name]))));
    observer.watch(replicaSource(world, hosts));
    observer.watch(votersSource(world, observer.record, plan, hosts));
    return observer;
  }

  /** Records when a node registers a blocked client with the leader, which determines the order of service. */
  #withKeyWaits(watcher: NodeWatcher): NodeWatcher {
    const onRead = watcher.onRead.bind(watcher);
    watcher.onRead = (slot, what, shard) => {
      if (what === KEY_WAIT.name) this.recorder.addKeyWait(slot);
      return onRead(slot, what, shard);
    };
    return watcher;
  }

  #host(name: string): SimHost {
    return [...this.hosts, ...this.spares].find((host) => host.name === name) as SimHost;
  }

  start(): void {
    for (const host of this.hosts) host.start();
  }
}
