import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  DISK_CHECK_MS,
  DISK_RESERVE_BYTES,
  LOG_WRITE_SLOW_MS,
  type MemoryBudget,
  SherdError,
  TICK_MS,
  utf8Bytes,
} from "../core/base/index.ts";
import type { Disk, Engine, Env } from "../core/env/index.ts";
import { replyLimitsFor } from "../core/execution/admission/index.ts";
import { commandByOpcode } from "../core/execution/commands/index.ts";
import { indexLimitsFor } from "../core/execution/indexing/index.ts";
import { LuaRuntimes } from "../core/execution/scripting/index.ts";
import { memoryShareOf } from "../core/execution/state-machine/index.ts";
import { type Node, openNode, TickClock } from "../core/node/index.ts";
import { createRaftCore, RAFT_CORE_OPTIONS, type RaftCore } from "../core/raft/index.ts";
import { type ClusterMap, type NodeInfo, OUTDATED, SavedMap } from "../core/replication/cluster/index.ts";
import { laneOf } from "../core/replication/messages/index.ts";
import { type EventLog } from "../core/service/event-log/index.ts";
import { openStore, type Store } from "../core/storage/store/index.ts";
import { type Log, type LogHandler, openLog } from "../core/storage/wal/index.ts";
import { openPeers, type Peers, type PeersHandler } from "../core/transport/index.ts";
import { loadGrpc } from "../front/index.ts";
import { FileApplyMarker, openPlatformDisk } from "../platform/disk/index.ts";
import { newOperationTable, type OperationTable, oldestOperationsIn } from "../platform/disk-operations.ts";
import { checkPlatform, IterationScheduler, platformEnv } from "../platform/env.ts";
import { openLevelEngine, type ThreadEngine } from "../platform/leveldb/index.ts";
import { LoopTimer } from "../platform/loop-timer.ts";
import { bindNetwork, type PlatformNetwork } from "../platform/net/index.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { controlMemory, engineLimits, logOptions, storeLimits } from "./budget-wiring.ts";
import { CleanupStack } from "./cleanup-stack.ts";
import { type EventService, openEventLog, openEventService, recordStart, recordStop } from "./event-log/index.ts";
import { checkExposure, reliesOnPasswords, startsWithPasswords } from "./exposure.ts";
import { loadsGrpcOnDemand, openFronts } from "./fronts.ts";
import { BOOTSTRAPPED, checkNotOutdated, REMOVED } from "./identity.ts";
import { joinOrBootstrap } from "./join.ts";
import { CLOSE_MS_MAX, CLOSE_SLOW_MS } from "./limits.ts";
import { MembershipMarker } from "./membership-marker.ts";
import type { MemoryController } from "./memory-controller.ts";
import type { NodeConfig, RunningNode, StartNode } from "./node-config.ts";
import { envOf, logTo } from "./node-log.ts";
import { recordParameterVersions } from "./parameter-versions.ts";
import { peerCredentialsOf } from "./peer-credentials.ts";
import { RescueWatch } from "./rescue.ts";
import { SetupWatch } from "./setup-watch.ts";
import { delayStop } from "./stop-delay.ts";
import { controlCompression } from "./table-compression.ts";
import { withTimeout } from "./timeout.ts";
import { NodeTls } from "./tls.ts";
import { SavedUsers } from "./users.ts";
import { type UsersWatch, watchUsers } from "./users-watch.ts";
import { WaitingPort } from "./waiting-port.ts";

const WASM = new URL("../../wasm/raft-core.wasm", import.meta.url);
const readModule = (file: string): Uint8Array => readFileSync(new URL(file, WASM_FOLDER));
const WASM_FOLDER = new URL("../../wasm/", import.meta.url);
/** The interval at which a stopping node checks whether its leadership transfers are complete. */
const LEADERSHIP_TRANSFER_POLL_MS = TICK_MS;

/** The components of a node, in the order in which they are opened. */
interface Parts {
  readonly config: NodeConfig;
  readonly env: Env & { readonly eventLog: EventLog };
  readonly scheduler: IterationScheduler;
  readonly tls: NodeTls;
  readonly disk: Disk;
  readonly network: PlatformNetwork;
  readonly log: Log;
  readonly engine: ThreadEngine;
  readonly store: Store;
  readonly raft: RaftCore;
  readonly peers: Peers;
  readonly node: Node;
  readonly memory: MemoryController;
  readonly eventService: EventService;
  readonly parameterVersions: ReadonlyMap<string, number>;
}

/** Assembles a node from core, platform and front. On failure it releases everything that it opened, and rejects. */
export const startNode: StartNode = async (config) => {
  checkPlatform();
  if (!loadsGrpcOnDemand(config)) await loadGrpc();
  const cleanup = new CleanupStack((what, ms) => {
    if (ms >= CLOSE_SLOW_MS) config.logger.info({ component: "node", ms: Math.round(ms) }, `closing ${what} was slow`);
  });
  try {
    const parts = await openParts(config, cleanup);
    const compaction = controlCompression(parts.node, parts.config.levels, parts.store, parts.engine);
    parts.node.components.collector.tlsStatus = () => parts.tls.status();
    const setup = new SetupWatch(config, parts.node, parts.tls);
    const exposed = { ...config, reliesOnPasswords: await reliesOnPasswords(config) };
    const node = new ComposedNode(parts, setup, watchUsers(exposed, parts), cleanup);
    const fronts = await openFronts(
      exposed,
      parts.node,
      parts.tls,
      parts.memory,
      parts.eventService,
      compaction,
      parts.parameterVersions,
    );
    cleanup.add("the client ports", () => fronts.close());
    parts.node.components.collector.setup = () => setup.status(fronts.access);
    return node;
  } catch (error) {
    await cleanUpFailedStart(cleanup, config.logger);
    throw error;
  }
};

/** Checks that the node's ports are protected, and loads its certificates. */
async function secure(config: NodeConfig, map: ClusterMap, log: Env["log"]): Promise<NodeTls> {
  await checkExposure({ ...config, passwords: startsWithPasswords(map, config) });
  return NodeTls.open(config.tls ?? {}, log, { isAlone: map.nodes.size === 1 && config.seeds.length === 0 });
}

/**
 * Cleans up after a failed start. Cleanup errors are only logged, so that they do not hide the cause of the failure.
 */
async function cleanUpFailedStart(cleanup: CleanupStack, logger: NodeConfig["logger"]): Promise<void> {
  try {
    const closed = await withTimeout(CLOSE_MS_MAX, cleanup.close());
    if (closed === "late")
      logger.warn(
        { component: "node" },
        `cleanup after a failed start timed out after ${CLOSE_MS_MAX} ms; ${cleanup.closing}`,
      );
  } catch (error) {
    logger.warn({ component: "node", error: String(error) }, "cleanup after a failed start failed");
  }
}

/** Until the node has joined or may bootstrap, its HTTP port says if it lacks a permit. */
async function joinExplainingWait(
  config: NodeConfig,
  env: Env,
  network: Parts["network"],
  tls: NodeTls,
): Promise<NodeConfig> {
  const port = new WaitingPort(config, tls);
  try {
    return await joinOrBootstrap(config, env, network, () => port.open());
  } finally {
    await port.close();
  }
}

async function openParts(given: NodeConfig, cleanup: CleanupStack): Promise<Parts> {
  checkNotOutdated(given.dataDirectory);
  const { logger, fatal } = given;
  const scheduler = new IterationScheduler();
  cleanup.add("the event loop scheduler", () => scheduler.stop());
  const hostEnv = platformEnv({ fatal, log: logTo(logger), requestIteration: scheduler.request });
  const env = { ...hostEnv, eventLog: openEventLog(hostEnv, given.dataDirectory, cleanup) };
  const operationTable = newOperationTable();
  const disk = openPlatformDisk(given.dataDirectory, env, operationTable);
  const savedMap = new SavedMap(disk);
  const savedUsers = new SavedUsers(disk);
  const usersOf = (plan: ClusterMap): ClusterMap => savedUsers.startFrom(savedMap.startFrom(plan), given.users);
  const tls = await secure(given, usersOf(given.plan), envOf("tls", env).log);
  cleanup.add("the certificates", () => tls.close());
  // Bind early, so that an address in use is detected before the log and the store are opened.
  const network = await bindNetwork({
    host: given.listenHost,
    furtherHosts: given.furtherListenHosts,
    port: given.addresses.peerPort,
    log: envOf("peer", env).log,
    tls: tls.peers,
  });
  cleanup.add("the peer port", () => network.close());
  const config = await joinExplainingWait(given, envOf("peer", env), network, tls);
  const map = usersOf(config.plan);
  const parameterVersions = recordParameterVersions(disk, config.parameters ?? [], map.version);
  const events = new EventForwarder(fatal, config, disk);
  const path = join(config.dataDirectory, "store");
  const engine = await openLevelEngine(env, { path, operationTable, ...engineLimits(config.budget) });
  // This is a no-op if the store was opened, because the store closes the engine.
  cleanup.add("the storage engine", () => new Promise<void>((resolve) => engine.close(resolve)));
  const bootstrapped = disk.readFile(BOOTSTRAPPED) !== undefined;
  const { bootCounter, forgetStarts: onOutdatedBootCounter } = config;
  const walOptions = { ...logOptions(config), mustExist: bootstrapped, bootCounter, onOutdatedBootCounter };
  const log = await new Promise<Log>((resolve) => openLog(envOf("log", env), disk, walOptions, events, resolve));
  cleanup.add("the write-ahead log", () => new Promise<void>((resolve) => log.close(resolve)));
  const store = await openStoreOn(envOf("store", env), engine, config.budget, scheduler);
  cleanup.add("the store", () => new Promise<void>((resolve) => store.close(resolve)));
  // A final flush saves replaying the applied entries at the next start. Unapplied entries stay in the log.
  cleanup.add("the store's last batch", () => flushStore(store, scheduler));
  const raft = openRaftCore(env, config.budget);
  const { peers, node } = await openNodeOn({
    config,
    env,
    tls,
    operationTable,
    disk,
    network,
    log,
    store,
    raft,
    events,
    bootstrapped,
    cleanup,
    map,
    savedMap,
    savedUsers,
  });
  if (!bootstrapped) node.components.bootstrapBarrier.whenOpen(() => recordBootstrap(config, disk));
  const memory = controlMemory(config.budget, envOf("node", env), { engine, store, raft, node }, tls);
  recordStart(env.eventLog, config.name, config.bootCounter);
  cleanup.add("the event of the stop", () => recordStop(env.eventLog, config.name));
  const opened = { config, env, scheduler, tls, disk, network, log, engine, store, raft, peers, node, memory };
  return { ...opened, parameterVersions, eventService: openEventService(opened, cleanup) };
}

/** After a crash in between, the next start removes the permit. The other order would leave neither a permit nor a member. */
function recordBootstrap({ joinState }: NodeConfig, disk: Disk): void {
  disk.writeFile(BOOTSTRAPPED, new Uint8Array(0));
  joinState?.removePermit();
}

function openRaftCore(env: Env, { raftBytes }: MemoryBudget): RaftCore {
  const options = { ...RAFT_CORE_OPTIONS, nodeBytesMax: raftBytes };
  return createRaftCore(readFileSync(WASM), options, { random: () => env.random32(), log: envOf("raft", env).log });
}

/**
 * Delays the scan that builds the key index. By then a node that was killed has usually replayed its write-ahead log,
 * which competes with the scan for the engine.
 */
const SCAN_AFTER_MS = 10_000;

/**
 * Opens the store and runs its event-loop iterations. The store needs them before the node exists, while the first
 * replicas are created.
 */
async function openStoreOn(
  env: Env,
  engine: Engine,
  budget: MemoryBudget,
  scheduler: IterationScheduler,
): Promise<Store> {
  const options = { ...storeLimits(budget), keyIndexLoadAfterMs: SCAN_AFTER_MS };
  const store = await new Promise<Store>((resolve) => openStore(env, engine, options, resolve));
  scheduler.start(() => store.runIteration());
  scheduler.request();
  return store;
}

/** Flushes the store. From now on, event-loop iterations run only the store and not the node. */
function flushStore(store: Store, scheduler: IterationScheduler): Promise<void> {
  scheduler.start(() => store.runIteration());
  return new Promise((resolve) => store.flush(resolve));
}

async function openNodeOn(
  parts: Omit<Parts, "parameterVersions" | "eventService" | "scheduler" | "engine" | "peers" | "node" | "memory"> & {
    readonly events: EventForwarder;
    readonly operationTable: OperationTable;
    readonly bootstrapped: boolean;
    readonly cleanup: CleanupStack;
    readonly map: ClusterMap;
    readonly savedMap: SavedMap;
    readonly savedUsers: SavedUsers;
  },
): Promise<{ peers: Peers; node: Node }> {
  const { config, env, events } = parts;
  const { nodeId, clusterId, directoryId, bootCounter, starts, name, addresses, zone, machine } = config;
  const self: NodeInfo = { id: nodeId, name, addresses, bootCounter, directory: directoryId, zone, machine };
  const identity = { nodeId, clusterId, directoryId, bootCounter, starts, name, addresses };
  const membershipMarker = new MembershipMarker(config.dataDirectory, envOf("node", env).log);
  membershipMarker.onMap(parts.map);
  const credentials = peerCredentialsOf(config);
  const options = { self: identity, map: parts.map, seeds: config.seeds, levels: config.levels, credentials, laneOf };
  const peers = openPeers(envOf("peer", env), parts.network, parts.disk, options, events);
  parts.cleanup.add("the peer connections", () => peers.close());
  const applyMarker = new FileApplyMarker(config.dataDirectory, env);
  parts.cleanup.add("the apply marker", () => applyMarker.close());
  const node = await new Promise<Node>((resolve, reject) =>
    openNode(
      {
        self,
        env,
        raft: parts.raft,
        log: parts.log,
        store: parts.store,
        links: peers,
        disk: parts.disk,
        diskOperations: () => oldestOperationsIn(parts.operationTable),
        applyMarker,
        restart: config.restart,
        levels: config.levels,
        map: parts.map,
        commandOf: commandByOpcode,
        shardLimits: { replies: replyLimitsFor(config.budget), memoryShare: memoryShareOf(config.budget) },
        indexLimits: indexLimitsFor(config.budget),
        batchBytesMax: config.budget.inputBytes + config.budget.outputBytes,
        readModule,
        scripts: new LuaRuntimes(readModule, (bytes) => env.latin1(bytes)),
        onMap: (map) => {
          parts.savedMap.onMap(map);
          membershipMarker.onMap(map);
          parts.savedUsers.onMap(map);
          peers.update(map);
        },
        bootstrapped: parts.bootstrapped,
      },
      resolve,
      reject,
    ),
  );
  events.attach(node);
  for (const info of peers.known().values()) {
    node.components.peerEvents.onAddresses(info);
    if (peers.isUp(info.id)) node.components.peerEvents.onUp(info.id);
  }
  return { peers, node };
}

/**
 * Forwards the events of the write-ahead log and the peer transport, which are opened before the node. Events that
 * occur before `attach` are dropped, and the node queries that state when it opens.
 */
class EventForwarder implements LogHandler, PeersHandler {
  readonly #fatal: (error: Error) => never;
  readonly #config: NodeConfig;
  readonly #disk: Disk;
  /** True if the node bootstrapped during an earlier start. */
  readonly #bootstrapped: boolean;
  #components: Node["components"] | undefined;

  constructor(fatal: (error: Error) => never, config: NodeConfig, disk: Disk) {
    this.#bootstrapped = disk.readFile(BOOTSTRAPPED) !== undefined;
    this.#fatal = fatal;
    this.#config = config;
    this.#disk = disk;
  }

  attach(node: Node): void {
    this.#components = node.components;
  }

  readonly onTruncated: LogHandler["onTruncated"] = (group, index) =>
    this.#components?.logEvents.onTruncated(group, index);
  readonly onWritten: LogHandler["onWritten"] = () => this.#components?.logEvents.onWritten();
  readonly onSlowWrite: LogHandler["onSlowWrite"] = (runningMs) => this.#components?.logEvents.onSlowWrite(runningMs);
  readonly onFlushNeeded: LogHandler["onFlushNeeded"] = (groups) => this.#components?.logEvents.onFlushNeeded(groups);
  readonly onMessage: PeersHandler["onMessage"] = (from, bytes) => this.#components?.peerEvents.onMessage(from, bytes);
  readonly onFragment: PeersHandler["onFragment"] = (from, bytes) =>
    this.#components?.peerEvents.onFragment(from, bytes);
  readonly onUp: PeersHandler["onUp"] = (peer) => this.#components?.peerEvents.onUp(peer);
  readonly onDown: PeersHandler["onDown"] = (peer, gone) => this.#components?.peerEvents.onDown(peer, gone);
  readonly onAddresses = (info: NodeInfo): void => this.#components?.peerEvents.onAddresses(info);
  readonly isBootstrapped = (): boolean =>
    this.#bootstrapped || this.#components?.bootstrapBarrier.missingNodes.length === 0;
  readonly hasCurrentMap = (): boolean => this.#components?.map.isCurrent === true;
  readonly onJoinRequest: NonNullable<PeersHandler["onJoinRequest"]> = (request, answer, isProven) => {
    const { temporaryCluster, clusterId: cluster, name } = this.#config;
    if (temporaryCluster !== undefined) {
      // A node with a cluster file expects a member of its own cluster at this address.
      if (request.plan !== undefined) return answer({ kind: "other", cluster, detail: name });
      return answer({ kind: "no", cluster, detail: `${name} is a temporary node, which admits no other nodes` });
    }
    const { token } = request;
    const tokenHash = token === undefined ? undefined : platformSecrets.sha256Hex(utf8Bytes(token));
    // With peer TLS, the sender has already presented a certificate signed by the cluster's CA.
    const certified = this.#config.tls?.peers !== undefined || (token !== undefined && token === this.#config.proof);
    const claim = { certified: certified || isProven, tokenHash, nowMs: Date.now() };
    this.#components?.mapChanges.onJoinRequest(request, claim, this.isBootstrapped(), answer);
  };
  readonly onRefused: PeersHandler["onRefused"] = (code, detail) => {
    if (code === "SHERD_NODE_REMOVED") this.#disk.writeFile(REMOVED, new Uint8Array(0));
    if (code === "SHERD_DATA_OLDER_COPY") this.#disk.writeFile(OUTDATED, new Uint8Array(0));
    if (code === "SHERD_DATA_COPIED") this.#disk.writeFile(OUTDATED, utf8Bytes(code));
    this.#fatal(new SherdError(code, detail));
  };
}

class ComposedNode implements RunningNode {
  readonly ready: Promise<void>;
  readonly #parts: Parts;
  readonly #cleanup: CleanupStack;
  #isReady = false;
  #closing = false;
  #isCheckingDisk = false;

  /** Starts the node's clock. `cleanup` runs when the node is closed. */
  constructor(parts: Parts, setup: SetupWatch, users: UsersWatch, cleanup: CleanupStack) {
    this.#parts = parts;
    this.#cleanup = cleanup;
    const { node, peers, env, scheduler } = parts;
    let markReady: () => void = () => {};
    this.ready = new Promise((resolve) => {
      markReady = resolve;
    });
    const checkReady = (): void => {
      if (this.#isReady || !node.inspect().ready) return;
      this.#isReady = true;
      markReady();
    };
    const rescue = new RescueWatch(parts.config.dataDirectory, node);
    let checkedMs = env.monotonicMs();
    const timer = new LoopTimer(() => {
      clock.onTimer();
      parts.memory.onIteration(env.monotonicMs());
      parts.memory.tick();
      users.poll();
      // These checks run with the ticks, so that they cause no extra wakeups in an idle process.
      if (env.monotonicMs() - checkedMs >= DISK_CHECK_MS) {
        checkedMs = env.monotonicMs();
        this.#checkDisk();
        void rescue.poll();
        void setup.poll();
        parts.eventService.poll(this.#isReady);
      }
      checkReady();
    });
    const clock = new TickClock(env, peers, node.components.loop, (ms) => timer.set(ms));
    scheduler.start(() => {
      parts.memory.onIteration(env.monotonicMs());
      node.components.loop.runIteration();
      clock.afterIteration();
      // A temporary node has nothing to catch up on, so it needs only a few of these checks.
      if (parts.config.temporaryCluster !== undefined) checkReady();
    });
    scheduler.request();
    this.#checkDisk();
    void setup.poll();
    cleanup.add("the clock", () => timer.stop());
  }

  status(): ReturnType<Node["status"]> {
    return this.#parts.node.status();
  }

  delayStop(msMax: number): Promise<void> {
    const { node, env } = this.#parts;
    return delayStop(node, msMax, (text) => envOf("process", env).log("warn", text));
  }

  async transferLeadership(): Promise<void> {
    while (!this.#closing && this.#parts.node.beginShutdown() > 0) {
      await new Promise((resolve) => setTimeout(resolve, LEADERSHIP_TRANSFER_POLL_MS));
    }
  }

  get diskHangs(): boolean {
    return this.#parts.log.writingMs >= LOG_WRITE_SLOW_MS || this.#parts.node.components.diskMonitor.isStalled;
  }

  reloadCertificates(): Promise<void> {
    return this.#parts.tls.reload();
  }

  get certificates(): RunningNode["certificates"] {
    return this.#parts.tls.facts;
  }

  close(): Promise<void> {
    this.#closing = true;
    return this.#cleanup.close();
  }

  get closing(): string | undefined {
    return this.#cleanup.closing;
  }

  #checkDisk(): void {
    const { disk, node, env } = this.#parts;
    // On a disk that hangs, each further check would occupy another thread of the pool.
    if (this.#isCheckingDisk) return;
    this.#isCheckingDisk = true;
    disk.freeBytes((free) => {
      this.#isCheckingDisk = false;
      const full = free < DISK_RESERVE_BYTES;
      if (full !== node.diskFull)
        env.log("warn", full ? "the disk is nearly full" : "the disk has free space again", { free });
      node.diskFull = full;
      node.log.room.setDiskFreeBytes(free);
      node.components.collector.diskFreeBytes = free;
    });
  }
}
