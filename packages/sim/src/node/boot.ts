import {
  bootCounter,
  DISK_CHECK_MS,
  DISK_RESERVE_BYTES,
  type DirectoryId,
  directoryId,
  type Level,
  type NodeId,
  nodeId,
  SherdError,
  TICK_MS,
  utf8,
  utf8Bytes,
} from "sherd/core/base";
import { type ApplyMarker, type Disk, type DiskOperation, type Network } from "sherd/core/env";
import { commandByOpcode } from "sherd/core/execution/commands";
import { COMMAND_LIMITS, type ShardLimits } from "sherd/core/execution/state-machine";
import { type Node, openNode, TickClock } from "sherd/core/node";
import { createRaftCore, RAFT_CORE_OPTIONS } from "sherd/core/raft";
import {
  DirectoryLevels,
  mayBootstrap,
  type NodeInfo,
  OUTDATED,
  type RecordedLevels,
  SavedMap,
} from "sherd/core/replication/cluster";
import { laneOf } from "sherd/core/replication/messages";
import { MOVE_LIMITS } from "sherd/core/replication/replica";
import { openStore, type Store } from "sherd/core/storage/store";
import { type Log, type LogHandler, openLog } from "sherd/core/storage/wal";
import {
  JoinClient,
  openPeers,
  type PeerCredentials,
  type Peers,
  type PeersHandler,
  type Starts,
  withStart,
} from "sherd/core/transport";
import { faultyLinks } from "../network/index.ts";
import { type Random } from "../world/index.ts";
import { FalseAlarms } from "./comparisons.ts";
import { type Clocks, type ObservedEngine, SimEnv } from "./env.ts";
import type { SimHostOptions } from "./host-options.ts";
import { LevelChecker } from "./level-checker.ts";
import { readModule } from "./modules.ts";
import { observeCommands, observeLinks } from "./observe.ts";
import { observeRaft } from "./observed-raft.ts";
import { PlantedException, type SimProcess } from "./process.ts";
import { type Sabotaged } from "./sabotage.ts";

/** Makes a node with a new data directory send join requests before it bootstraps, as the daemon does. */
export interface JoinState {
  /** Whether the membership has changed since the bootstrap. The host stores this outside the data directory. */
  changed: boolean;
}

/** The dependencies of one process. */
export interface BootOptions extends SimHostOptions {
  readonly process: SimProcess;
  /** A random stream that only this process uses. */
  readonly random: Random;
  readonly clocks: Clocks;
  readonly disk: Disk;
  readonly diskOperations: (() => readonly DiskOperation[]) | undefined;
  readonly engine: ObservedEngine;
  readonly applyMarker: ApplyMarker;
  /** The highest format level that this release supports. */
  readonly releaseLevel: Level;
  /** The node with its current addresses. */
  readonly self: NodeInfo;
  /** The id under which the network knows the host. */
  readonly networkId: NodeId;
  /** The peer addresses of other nodes, as `sherd start` passes them. */
  readonly seeds: readonly string[];
  /** If undefined, a new data directory bootstraps from the plan without sending join requests. */
  readonly joinState: JoinState | undefined;
  readonly credentials: PeerCredentials;
  readonly serves: (node: Node, store: Store) => void;
}

/** The marker file of a node that has bootstrapped, as in the daemon. */
export const BOOTSTRAPPED = "bootstrapped";
export const IDENTITY = "identity";
const RESTART_MS_MAX = 50;
const JOIN_RETRY_MS = 1_000;
const TICK_JITTER_MS = 4;

interface Parts {
  readonly env: SimEnv;
  readonly log: Log;
  readonly store: Store;
  readonly self: NodeInfo & { readonly directory: DirectoryId };
  readonly starts: Starts;
  readonly levels: DirectoryLevels;
  readonly events: LateEvents;
}

/** The contents of the file `IDENTITY`. */
export type Identity = readonly [directory: DirectoryId, boots: number, levels: RecordedLevels, starts?: Starts];

/** Refuses a corrupt file, as `daemon/identity.ts` does. */
function decodeIdentity(bytes: Uint8Array): Identity {
  try {
    return JSON.parse(utf8(bytes)) as Identity;
  } catch (cause) {
    throw new SherdError("SHERD_DATA_FORMAT", `${IDENTITY} is corrupt.`, { cause });
  }
}

/** Builds a node on the simulated `env`, as `daemon/compose.ts` does on the real one. */
export class Boot {
  readonly #options: BootOptions;
  readonly #at: Sabotaged;

  constructor(options: BootOptions) {
    this.#options = options;
    this.#at = { world: options.world, process: options.process };
  }

  start(): void {
    const { world, process, clocks, random, disk, engine, sabotage, sizes, watcher } = this.#options;
    const env = new SimEnv(world, process, clocks, random.stream("env"));
    const { self, starts, levels, onOutdatedBootCounter } = this.#identify();
    const events = new LateEvents(this.#options);
    const mustExist = disk.readFile(BOOTSTRAPPED) !== undefined;
    const logOptions = { ...sizes.log, mustExist, bootCounter: self.bootCounter, onOutdatedBootCounter };
    openLog(env, disk, logOptions, events, (opened) => {
      const log = watcher.watchLog(sabotage?.log?.(opened, this.#at) ?? opened);
      openStore(
        env,
        engine,
        {
          throttlesWrites: true,
          ...sizes.store,
          overwritesFreedBlocks: true,
          fingerprintSeeds: [1, 2, 3, 4],
        },
        (found) => {
          const store = sabotage?.store?.(found, this.#at) ?? found;
          env.pass = () => store.runIteration();
          this.#open({ env, log, store, self, starts, levels, events });
          env.requestIteration();
        },
      );
    });
  }

  /** Loads the data directory's identity and increments its boot counter. A new directory gets a new identity. */
  #identify(): Pick<Parts, "self" | "starts" | "levels"> & { readonly onOutdatedBootCounter: () => void } {
    const { disk, self, random, newDirectoryLevels, releaseLevel, sabotage } = this.#options;
    const found = disk.readFile(IDENTITY);
    const [directory, boots, recorded, earlier = []] =
      found === undefined
        ? [
            directoryId(Array.from({ length: 5 }, () => random.u32().toString(16).padStart(8, "0")).join("")),
            0,
            newDirectoryLevels,
          ]
        : decodeIdentity(found);
    const starts = withStart(earlier, random.stream("start id").u32());
    const write = (levels: RecordedLevels, ids: Starts = starts): void =>
      disk.writeFile(IDENTITY, utf8Bytes(JSON.stringify([directory, boots + 1, levels, ids])));
    write(recorded);
    return {
      self: { ...self, directory, bootCounter: bootCounter(boots + 1) },
      starts,
      onOutdatedBootCounter: () => write(recorded, []),
      // An older release would refuse a directory with a higher marker, so assume that the operator starts a newer one.
      levels: new DirectoryLevels(
        recorded,
        sabotage?.saveLevels?.(write) ?? write,
        Math.max(releaseLevel, recorded.directoryLevel),
      ),
    };
  }

  #open(parts: Parts): void {
    const { process, disk, network, networkId, joinState } = this.#options;
    const { self } = parts;
    if (disk.readFile(OUTDATED) !== undefined) throw new SherdError("SHERD_DATA_OLDER_COPY", "It was refused before.");
    const bootstrapped = disk.readFile(BOOTSTRAPPED) !== undefined;
    const { host, peerPort } = self.addresses;
    const bound = network.bind(networkId, `${host}:${peerPort}`, (body) => process.run(body));
    const open = (): void => this.#openNode(parts, bound, bootstrapped);
    if (joinState === undefined || bootstrapped) open();
    else this.#askWhetherToBootstrap(parts, bound, joinState, open);
  }

  /**
   * Sends join requests as `daemon/join.ts` does, but only to decide whether to bootstrap. Simulated nodes never join
   * this way.
   */
  #askWhetherToBootstrap(
    at: Pick<Parts, "env" | "self">,
    network: Network,
    joinState: JoinState,
    begin: () => void,
  ): void {
    const { plan, seeds } = this.#options;
    const { env, self } = at;
    const info = { ...self, id: nodeId(self.directory) };
    const request = { info, plan: { cluster: plan.clusterId, node: self.id } };
    let over = false;
    const joinClient = new JoinClient(env, network, seeds, request, (verdicts) => {
      over = true;
      if (mayBootstrap(verdicts, joinState.changed)) begin();
      else this.#after(JOIN_RETRY_MS, () => this.#askWhetherToBootstrap(at, network, joinState, begin));
    });
    const tick = (): void => {
      if (over) return;
      joinClient.tick();
      this.#after(TICK_MS, tick);
    };
    this.#after(TICK_MS, tick);
  }

  #openNode({ env, log, store, self, starts, levels, events }: Parts, bound: Network, bootstrapped: boolean): void {
    const { world, process, plan, wasm, watcher, disk, sabotage, network, random, seeds, sizes, joinState } =
      this.#options;
    const core = createRaftCore(
      wasm,
      { ...RAFT_CORE_OPTIONS, ...sizes.raft },
      {
        random: () => env.random32(),
        log: (level, text) => env.log(level, `raft: ${text}`),
      },
    );
    const raft = observeRaft(sabotage?.raft?.(core, this.#at) ?? core, watcher, log, store);
    const run = (body: () => void): void => process.run(body);
    const identity = { ...self, starts, nodeId: self.id, clusterId: plan.clusterId, directoryId: self.directory };
    const savedMap = new SavedMap(disk);
    const map = savedMap.startFrom(plan);
    const credentials = { ...this.#options.credentials, isFounding: !bootstrapped && plan.nodes.size > 0 };
    const peers = openPeers(env, bound, disk, { self: identity, map, seeds, levels, credentials, laneOf }, events);
    const faulty = faultyLinks(self.id, peers, network, world, random.stream("messages"), run);
    const links = observeLinks(faulty, process, world.coverage, watcher);
    const onMessageLost = (to: NodeId): void => network.onMessageLost(self.id, to);
    openNode(
      {
        self,
        env,
        raft,
        log,
        store,
        links: sabotage?.links?.(links, { ...this.#at, onMessageLost }) ?? links,
        levels,
        disk,
        // The daemon restarts within its process, which differs from this only by a last flush.
        restart: () => world.after(random.between(0, RESTART_MS_MAX), () => process.alive && process.crash("process")),
        map,
        onMap: (newer) => {
          savedMap.onMap(newer);
          if (joinState !== undefined && newer.membership !== undefined) joinState.changed = true;
          peers.update(newer);
        },
        commandOf: observeCommands(
          sabotage?.commands?.(commandByOpcode, () => env.wallMs(), this.#at) ?? commandByOpcode,
          watcher,
          () => events.components,
        ),
        scripts: this.#options.scripts,
        readModule,
        mayContain: (error) => error instanceof PlantedException,
        diskOperations: this.#options.diskOperations,
        applyMarker: this.#options.applyMarker,
        bootstrapped,
        shardLimits: this.#shardLimits(),
        admissionLimits: sizes.admission,
        largeRequests: sizes.largeRequests,
        // A chunk must fit into a frame of the WAL, as it does with the production limits.
        moveLimits: sizes.moves ?? {
          ...MOVE_LIMITS,
          chunkBytes: Math.min(MOVE_LIMITS.chunkBytes, (sizes.log.frameBytesMax ?? Infinity) / 4),
        },
        indexLimits: sizes.indexes,
        skipsFetchesEagerly: sizes.skipsFetchesEagerly,
        comparisonLimits: this.#options.comparison,
        trafficLimits: sizes.traffic,
        emptyShardMs: sizes.emptyShardMs,
        // Commands are short here, so a node counts as busy much sooner.
        busyLimits: { noticeMs: 10, clockCheckBytes: 8_192 },
      },
      (node) => this.#ready(node, peers, env, store, events, bootstrapped),
      (error) => {
        throw error;
      },
    );
  }

  #shardLimits(): ShardLimits {
    const { sizes, self } = this.#options;
    return {
      memoryShare: sizes.memoryShares?.[Number(self.name.slice(1)) - 1],
      sessions: sizes.sessions,
      clientSessions: sizes.clientSessions,
      replyRoom: sizes.replyRoom,
      escalatedPipelinesMax: sizes.escalatedPipelinesMax,
      // Runs with small pages of values have small pages of SCAN too.
      command: sizes.paging === undefined ? sizes.command : { ...(sizes.command ?? COMMAND_LIMITS), pageKeysMin: 1 },
      paging: sizes.paging,
      loadedScriptsMax: sizes.loadedScriptsMax,
      evictionSampleKeys: sizes.evictionSampleKeys,
      replies: sizes.replies,
      clockCheckBytes: sizes.clockCheckBytes,
      cpuPrefetchShardKeysMin: 0,
      // Commands read rows synchronously from their first restart on, or in some processes from their third.
      blockingReadsFromWorkBytes: this.#options.random.stream("waits").pick([0, 0, 50_000]),
      // A read counts as 0.01 ms. Without these reads, a miss starts a look-ahead, as it does on a slow disk.
      firstBlockingReadsMs: this.#options.random.stream("first reads").pick([0, 0, 0.025, 2]),
      queueWindowJobs: this.#options.random.stream("queue window").pick([4, 16]),
    };
  }

  #ready(node: Node, peers: Peers, env: SimEnv, store: Store, events: LateEvents, bootstrapped: boolean): void {
    const { world, random, disk, watcher, self, serves } = this.#options;
    if (!bootstrapped) node.components.bootstrapBarrier.whenOpen(() => disk.writeFile(BOOTSTRAPPED, new Uint8Array(0)));
    events.attach(node);
    for (const info of peers.known().values()) {
      node.components.peerEvents.onAddresses(info);
      if (peers.isUp(info.id)) node.components.peerEvents.onUp(info.id);
    }
    let timers = 0;
    const clock = new TickClock({ monotonicMs: () => env.timerMs() }, peers, node.components.loop, (ms) => {
      timers += 1;
      const timer = timers;
      const ring = (): void => {
        if (timer === timers) clock.onTimer();
      };
      this.#after(Math.max(0, ms + random.between(-TICK_JITTER_MS, TICK_JITTER_MS)), ring);
    });
    const levels = new LevelChecker(world, node);
    const alarms = this.#options.mayDiffer === true ? undefined : new FalseAlarms(world);
    env.pass = () => {
      node.components.loop.runIteration();
      clock.afterIteration();
      levels.check();
      alarms?.check(node);
      watcher.onIterationEnd(node);
    };
    world.trace.event(`${self.name} serves`);
    serves(node, store);
    this.#checkSpaces(node);
    env.requestIteration();
  }

  /** Sets a timer that follows the process's own clock. */
  #after(ms: number, turn: () => void): void {
    const { world, process, clocks } = this.#options;
    world.after(ms / clocks.steadyRate, () => process.run(turn));
  }

  /** Checks the free disk space periodically, as the daemon does. */
  #checkSpaces(node: Node): void {
    this.#checkSpace(node);
    this.#after(DISK_CHECK_MS, () => this.#checkSpaces(node));
  }

  #checkSpace(node: Node): void {
    const { world, disk, self } = this.#options;
    disk.freeBytes((free) => {
      const full = free < DISK_RESERVE_BYTES;
      if (full !== node.diskFull) world.trace.event(`${self.name} disk ${full ? "nearly full" : "has room again"}`);
      if (full) world.coverage.count("disk nearly full");
      node.diskFull = full;
      node.log.room.setDiskFreeBytes(free);
    });
  }
}

/**
 * Forwards events of the WAL and the peer links, which are opened before the node exists. Earlier events are dropped,
 * and the node queries that state itself.
 */
class LateEvents implements LogHandler, PeersHandler {
  readonly #options: BootOptions;
  #components: Node["components"] | undefined;

  constructor(options: BootOptions) {
    this.#options = options;
  }

  get components(): Node["components"] | undefined {
    return this.#components;
  }

  attach(node: Node): void {
    this.#components = node.components;
  }

  readonly onTruncated: LogHandler["onTruncated"] = (group, index) => {
    this.#options.world.coverage.count("log truncated");
    this.#components?.logEvents.onTruncated(group, index);
  };

  readonly onWritten: LogHandler["onWritten"] = () => this.#components?.logEvents.onWritten();
  readonly onSlowWrite: LogHandler["onSlowWrite"] = (runningMs) => {
    this.#options.world.coverage.count("log write slow");
    this.#components?.logEvents.onSlowWrite(runningMs);
  };

  readonly onFlushNeeded: LogHandler["onFlushNeeded"] = (groups) => {
    this.#options.world.coverage.count("log under pressure");
    this.#components?.logEvents.onFlushNeeded(groups);
  };

  readonly onMessage: PeersHandler["onMessage"] = (from, bytes) => this.#components?.peerEvents.onMessage(from, bytes);

  readonly onFragment: PeersHandler["onFragment"] = (from, bytes) =>
    this.#components?.peerEvents.onFragment(from, bytes);

  readonly onUp: PeersHandler["onUp"] = (peer) => {
    this.#tell(`link to ${this.#name(peer)} up`);
    this.#components?.peerEvents.onUp(peer);
  };

  readonly onDown: PeersHandler["onDown"] = (peer, gone) => {
    this.#options.world.coverage.count(gone ? "link: refused" : "link: down");
    this.#tell(`link to ${this.#name(peer)} down${gone ? ", refused" : ""}`);
    this.#components?.peerEvents.onDown(peer, gone);
  };

  readonly onAddresses = (info: NodeInfo): void => {
    this.#tell(`${info.name} is at ${info.addresses.host}, boot ${info.bootCounter}`);
    this.#components?.peerEvents.onAddresses(info);
  };

  readonly isBootstrapped = (): boolean =>
    this.#options.disk.readFile(BOOTSTRAPPED) !== undefined ||
    this.#components?.bootstrapBarrier.missingNodes.length === 0;

  readonly hasCurrentMap = (): boolean => this.#components?.map.isCurrent === true;

  readonly onJoinRequest: NonNullable<PeersHandler["onJoinRequest"]> = (request, answer) => {
    const claim = { certified: true, tokenHash: undefined, nowMs: 0 };
    this.#components?.mapChanges.onJoinRequest(request, claim, this.isBootstrapped(), answer);
  };

  readonly onRefused: PeersHandler["onRefused"] = (code, detail) => {
    this.#options.process.fatal(new SherdError(code, detail));
  };

  #name(node: Parameters<PeersHandler["onUp"]>[0]): string {
    return this.#options.plan.nodes.get(node)?.name ?? node;
  }

  #tell(what: string): void {
    this.#options.world.trace.event(`${this.#options.self.name} ${what}`);
  }
}
