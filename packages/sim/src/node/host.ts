import { assert, LEVEL_NEWEST, type Level, SherdError, utf8Bytes } from "sherd/core/base";
import { type ApplyMarker, type ApplyPosition } from "sherd/core/env";
import type { Node } from "sherd/core/node";
import type { ClusterMap, NodeInfo } from "sherd/core/replication/cluster";
import { type ClientSocket, type Connection, Connections } from "sherd/core/service/connection";
import type { Store } from "sherd/core/storage/store";
import type { PeerCredentials } from "sherd/core/transport";
import { type BadContents, SimDisk } from "../disk/index.ts";
import { LevelStorage, MemoryStorage, type Storage } from "../engine/index.ts";
import type { Referee } from "../referee/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { BOOTSTRAPPED, Boot, IDENTITY, type JoinState } from "./boot.ts";
import { type Clocks, ObservedEngine } from "./env.ts";
import type { RecordedDirectory, SimHostOptions } from "./host-options.ts";
import { observeReads } from "./observe.ts";
import { type CrashKind, SimProcess } from "./process.ts";
import { FACTS, secretsFrom } from "./server-facts.ts";
import { withShortSnapshotReads } from "./short-snapshot-reads.ts";
import { SlowApplying } from "./slow-applying.ts";

/** A proxy, as its clients see it. */
export interface HostProxy {
  readonly process: SimProcess;
  /** How often it has moved to another node. */
  readonly nodeChanges: number;
  /** It replaces the cluster's `ordered-pipelines`. */
  readonly orderedPipelines: "no" | "slot" | undefined;
  accept(socket: ClientSocket): Pick<Connection, "onData" | "onEnd" | "onClose"> | undefined;
}

/**
 * The probability that a power failure corrupts the engine's own log. The disk still counts as intact, because the node
 * replays the lost writes from its WAL.
 */
const CORRUPT_ENGINE_LOG_PROBABILITY = 0.5;
/** The error codes with which a node may exit if its disk is corrupt. */
const REFUSALS: ReadonlySet<string> = new Set([
  "SHERD_LOG_DAMAGED",
  "SHERD_LOG_GAP",
  "SHERD_STORE_DAMAGED",
  "SHERD_DATA_EMPTIED",
  "SHERD_DATA_OLDER_COPY",
  "SHERD_DATA_COPIED",
]);
/** The error codes with which a node may exit if it names a file that is corrupt. */
const UNREADABLE_FILE: ReadonlySet<string> = new Set(["SHERD_DATA_FORMAT", "SHERD_PEERS_DAMAGED"]);

/** A simulated host: the state that outlives its node's processes, and the running process, if any. */
export class SimHost {
  readonly name: string;
  /** The peer addresses that the next process gets, as from a cluster file or `--seeds`. */
  seeds: readonly string[] = [];
  /** If set, a node with a new data directory sends join requests before it bootstraps. */
  joinState: JoinState | undefined;
  /** What the settings of the next process give it to authenticate peers. */
  credentials: PeerCredentials = {};
  readonly disk: SimDisk;
  readonly slowApplying: SlowApplying;
  readonly clocks: Clocks = { steadyRate: 1, steadyOffsetMs: 0, wallOffsetMs: 0 };
  /** The codes of the disk errors that the running process has seen. It may exit with one of them. */
  readonly #errors: Set<string> = new Set();
  /** Whether the disk may have lost acknowledged data. The node may then refuse to start for good. */
  mayHaveLostData = false;
  /** Whether the disk was replaced by an empty one or a copy. Otherwise a WAL that opens must have lost nothing. */
  hasAnotherDisk = false;
  /** False if the node must not be started, because it is not yet a member or has failed permanently. */
  installed = true;
  /** Whether the next process watches the ages of its disk operations, and exchanges sync latencies. */
  monitorsDisk = true;
  /** The name by which the cluster knows the node. */
  label: string;
  /** The cluster map from which the data directory was created. */
  plan: ClusterMap;
  /** The highest format level of the release that is started next. */
  releaseLevel: Level = LEVEL_NEWEST;
  /** The error with which the last process refused its data directory, if any. */
  refusal: SherdError | undefined;
  /** The proxy that applications use instead of this host's RESP port. */
  proxy: HostProxy | undefined;
  /** Judges the errors of this host's clients. A driver has none, because it checks the replies that it has staged. */
  referee: Referee | undefined;
  /** Called after each exit of a process. */
  onEnded: (() => void) | undefined;
  /** Each is called with the node of every new process, before that accepts clients. */
  readonly onNode: ((node: Node, process: SimProcess) => void)[] = [];
  /** Each is called with the engine of every new process, before its first request. */
  readonly onEngine: ((engine: ObservedEngine) => void)[] = [];
  readonly #options: SimHostOptions;
  readonly #world: World;
  readonly #random: Random;
  readonly #storage: Storage;
  readonly #engineRandom: Random;
  #info: NodeInfo;
  /** All host names that this host has ever had. */
  readonly #hosts: Set<string> = new Set();
  #moves = 0;
  #isCopy = false;
  #starts = 0;
  /** The content of the `ApplyMarker`, which a power failure erases. */
  #applying: ApplyPosition | undefined;
  #process: SimProcess | undefined;
  #node: Node | undefined;
  #store: Store | undefined;
  #engine: ObservedEngine | undefined;
  #connections: Connections | undefined;

  constructor(options: SimHostOptions) {
    this.#options = options;
    this.#world = options.world;
    this.slowApplying = new SlowApplying(options.world);
    this.onNode.push((node, process) => this.slowApplying.attach(node, process));
    this.#info = options.info;
    this.name = options.info.name;
    this.label = this.name;
    this.plan = options.plan;
    this.#hosts.add(options.info.addresses.host);
    this.#random = options.world.random.stream(`machine ${this.name}`);
    this.clocks.steadyRate = this.#random.between(0.98, 1.02);
    const diskRandom = this.#random.stream("disk");
    const device = {
      random32: () => diskRandom.u32(),
      schedule: (delayMs: number, event: () => void) => this.#world.after(delayMs, () => this.#process?.run(event)),
    };
    this.disk = new SimDisk(device, {
      writeMs: options.diskWriteMs,
      clockMs: () => this.#runningMs,
      ...(options.diskReadMs !== undefined && { readMs: options.diskReadMs }),
    });
    const random = this.#random.stream("engine");
    this.#engineRandom = random;
    const aged = this.#world.age.isOld ? { manifestRewriteBytesMin: 0 } : {};
    this.#storage =
      options.engineKind === "memory"
        ? new MemoryStorage(this.disk, random)
        : new LevelStorage(this.disk, random, aged);
    this.disk.beforeRequest = (request) => this.#process?.request(`disk ${request}`);
    this.disk.onError = (code) => {
      this.#world.coverage.count(`device: ${code}`);
      this.#errors.add(code);
    };
  }

  get alive(): boolean {
    return this.#process?.alive === true;
  }

  get starts(): number {
    return this.#starts;
  }

  get process(): SimProcess | undefined {
    return this.alive ? this.#process : undefined;
  }

  /** Undefined while the process is starting or is not running. */
  get node(): Node | undefined {
    return this.alive ? this.#node : undefined;
  }

  get store(): Store | undefined {
    return this.alive ? this.#store : undefined;
  }

  get engine(): ObservedEngine | undefined {
    return this.alive ? this.#engine : undefined;
  }

  /** A healthy disk answers a read far sooner than in 50 ms. */
  get hasSlowEngine(): boolean {
    return this.#options.engineMs[1] >= 50;
  }

  /** Accepts client connections. Undefined while the node is not serving. */
  get connections(): Connections | undefined {
    return this.alive ? this.#connections : undefined;
  }

  start(): void {
    assert(!this.alive, "a host runs one process of the node");
    this.#starts += 1;
    this.refusal = undefined;
    const { isOld, uptimeMs } = this.#world.age;
    this.clocks.steadyOffsetMs =
      uptimeMs - (isOld ? this.#world.nowMs : 0) + this.#random.between(0, isOld ? 1e3 : 1e6);
    const process = new SimProcess(this.name, this.#world, {
      ended: (kind) => this.#ended(kind),
      mayEnd: (error) => error instanceof SherdError && this.#mayEnd(error),
    });
    this.#process = process;
    this.#world.coverage.count("start");
    this.#world.trace.event(`${this.name} starts, start ${this.#starts}, at ${this.info.addresses.host}`);
    process.run(() => this.#boot(process));
  }

  /** The node's identity and current addresses. */
  get info(): NodeInfo {
    return this.#info;
  }

  /** Whether the node has ever had this host name, so that clients may have been redirected to it. */
  wasAt(host: string): boolean {
    return this.#hosts.has(host);
  }

  /** The number of address changes. */
  get moves(): number {
    return this.#moves;
  }

  /** Changes the host's address. No process may be running. */
  moveTo(host: string): void {
    assert(!this.alive, "a process keeps its address");
    const { host: before, peerPort } = this.#info.addresses;
    this.#options.network.vacate(`${before}:${peerPort}`);
    this.#info = { ...this.#info, addresses: { ...this.#info.addresses, host } };
    this.#hosts.add(host);
    this.#moves += 1;
  }

  /** The monotonic clock without the pauses of the process. */
  get #runningMs(): number {
    const { steadyOffsetMs, steadyRate } = this.clocks;
    return steadyOffsetMs + (this.#world.nowMs - (this.#process?.pausedMs ?? 0)) * steadyRate;
  }

  /** Whether the node has bootstrapped. */
  get begun(): boolean {
    return this.mayHaveLostData || this.disk.paths().includes(BOOTSTRAPPED);
  }

  /** Replaces the disk with an empty one, and keeps the node's name. No process may be running. */
  emptyDisk(): void {
    assert(!this.alive, "a process keeps its disk");
    this.hasAnotherDisk = true;
    this.disk.replace();
    this.#storage.clear();
  }

  /** Puts the directory on the empty disk, which takes over the buffers. Call it before the first start. */
  loadDirectory({ identity, files, engineFiles }: RecordedDirectory): void {
    assert(this.#storage instanceof LevelStorage, "only the production engine can open recorded files");
    for (const [path, bytes] of files) this.disk.adopt(path, bytes);
    this.disk.put(IDENTITY, utf8Bytes(JSON.stringify(identity)));
    this.#storage.load(engineFiles);
  }

  /** A copy keeps the id of its own host, so that the network can tell it from its original. */
  get #networkId(): NodeInfo["id"] {
    return (this.#isCopy ? this.#options.info : this.#info).id;
  }

  /** Gives this spare host a volume snapshot of `original`. It then starts as that node, at its own address. */
  becomeCopyOf(original: SimHost): void {
    original.copyDisk(this)();
    this.#isCopy = true;
    this.#info = { ...original.info, addresses: this.#info.addresses };
    this.plan = original.plan;
  }

  /** Takes a volume snapshot, also of a running node. The result restores it on `target`, once, while no process runs there. */
  copyDisk(target: SimHost = this): () => void {
    const files = this.disk.paths().map((path) => [path, this.disk.bytes(path).slice()] as const);
    const restoreEngine = this.#storage.copy();
    return () => {
      target.emptyDisk();
      target.mayHaveLostData = true;
      for (const [path, bytes] of files) target.disk.put(path, bytes);
      restoreEngine(target.#storage);
    };
  }

  /** Changes the rate of both clocks without making either jump. */
  setClockRate(rate: number): void {
    const { clocks } = this;
    const passedMs = this.#world.nowMs * (clocks.steadyRate - rate);
    clocks.steadyOffsetMs += passedMs;
    clocks.wallOffsetMs += passedMs;
    clocks.steadyRate = rate;
  }

  /** Ends all faults of the host. Lost data stays lost. */
  heal(): void {
    this.slowApplying.entryMs = 0;
    const { disk } = this;
    this.setClockRate(1);
    this.clocks.wallOffsetMs = 0;
    disk.failNext = { write: false, read: false };
    disk.slowFactor = 1;
    disk.operations.heal();
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    this.process?.crashAtRequest(Number.POSITIVE_INFINITY, "process", "");
    this.resumeDisk();
    this.process?.resume();
  }

  /**
   * Flips one bit of the engine's stored data, without affecting the process's memory. Returns false if nothing is
   * stored. Set `mayHaveLostData` first.
   */
  flipRowBit(random: Random): boolean {
    return this.#storage.flipBit(random);
  }

  /** Makes some of the engine's rows unreadable. Returns false if there are none. Set `mayHaveLostData` first. */
  loseRows(random: Random): boolean {
    return this.#storage.loseRows(random);
  }

  /** Spoils a block of the engine's files. Returns false if nothing has changed. Set `mayHaveLostData` first. */
  spoilEngineBlock(contents: BadContents, random: Random): boolean {
    return this.#storage.spoilBlock(contents, random);
  }

  /** Resumes a hanging disk. The withheld completions run as an event of the process. */
  resumeDisk(): void {
    const { process } = this;
    if (process === undefined) this.disk.resume();
    else process.run(() => this.disk.resume());
  }

  #mayEnd(error: SherdError): boolean {
    if (this.#errors.has(error.code)) return true;
    if (error.code === "SHERD_NODE_REMOVED") {
      this.refusal = error;
      return true;
    }
    const isTooOld = error.code === "SHERD_DATA_OLDER_COPY" || error.code === "SHERD_LEVEL_TOO_LOW";
    if (isTooOld && this.releaseLevel < LEVEL_NEWEST) {
      // The error tells the operator to start the release that the other nodes run.
      this.releaseLevel = LEVEL_NEWEST;
      return true;
    }
    if (error.code === "SHERD_DISK_HANGS") return this.disk.late;
    // LevelDB reports every disk error other than a full disk with this code.
    if (error.code === "SHERD_ENGINE_FAILED") return this.#errors.size > 0;
    const namesDamagedFile = (): boolean =>
      this.disk.paths().some((path) => this.disk.corruption.isDamaged(path) && error.detail.includes(path));
    const isRefusal = REFUSALS.has(error.code) || (UNREADABLE_FILE.has(error.code) && namesDamagedFile());
    if (!this.mayHaveLostData || !isRefusal) return false;
    this.refusal = error;
    return true;
  }

  #ended(kind: CrashKind): void {
    this.#errors.clear();
    this.#options.network.unbind(this.#networkId, kind === "process");
    this.disk.crash(kind);
    if (kind === "power") this.#applying = undefined;
    this.#storage.crash(kind, kind === "power" && this.#engineRandom.chance(CORRUPT_ENGINE_LOG_PROBABILITY));
    const { image } = this.#options.sabotage ?? {};
    if (image !== undefined && this.#storage instanceof MemoryStorage) {
      this.#storage.replace(image(this.#storage.rows(), this.name));
    }
    this.#node = undefined;
    this.#store = undefined;
    this.#connections = undefined;
    this.#options.watcher.onProcessEnd();
    if (!this.mayHaveLostData) this.#options.watcher.onImage(this.#readRows());
    this.onEnded?.();
  }

  #readRows(): ReadonlyMap<string, Uint8Array> {
    try {
      return this.#storage.rows();
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      throw new Violation("the engine opens after a crash", `${this.name}: ${error.message}`, { cause: error });
    }
  }

  #boot(process: SimProcess): void {
    const { sabotage } = this.#options;
    const mounted = this.disk.mount((error) => process.fatal(error));
    const boot = new Boot({
      ...this.#options,
      plan: this.plan,
      process,
      random: this.#random.stream(`start ${this.#starts}`),
      clocks: this.clocks,
      disk: sabotage?.disk?.(mounted, { world: this.#world, process }) ?? mounted,
      engine: this.#makeEngine(process),
      diskOperations: this.monitorsDisk ? () => this.disk.operations.inFlight : undefined,
      applyMarker: this.#openMarker(process),
      releaseLevel: this.releaseLevel,
      self: this.info,
      networkId: this.#networkId,
      seeds: this.seeds,
      joinState: this.joinState,
      credentials: this.credentials,
      serves: (node, store) => {
        this.#node = node;
        this.#store = store;
        for (const listener of this.onNode) listener(node, process);
        const served = sabotage?.node?.(node, { world: this.#world, process }) ?? node;
        this.#connections = new Connections(observeReads(served, this.#options.watcher), {
          ...FACTS,
          secrets: secretsFrom(this.#options.sizes.indexes && this.#random.stream(`secrets ${this.#starts}`)),
          ...this.#options.serverInfo,
        });
      },
    });
    boot.start();
  }

  #openMarker(process: SimProcess): ApplyMarker {
    const previous = this.#applying;
    const set = (position?: ApplyPosition): void => {
      if (process.alive) this.#applying = position;
    };
    set();
    return { previous, set, clear: set };
  }

  #makeEngine(process: SimProcess): ObservedEngine {
    const { sabotage, sizes, engineMs } = this.#options;
    const opened = this.#storage.open({
      random: this.#random.stream(`engine ${this.#starts}`),
      engineMs,
      pacesWrites: this.#options.sizes.store.throttlesWrites !== false,
      hasSlowReads: true,
      hasShortRangeSteps: this.#world.age.isOld,
      spoilDatabase: sabotage?.database,
      request: (what) => process.request(what),
      count: (what) => this.#world.coverage.count(what),
      fatal: (error) => process.fatal(error),
    });
    const { snapshotReadRowsMax } = sizes;
    const given = snapshotReadRowsMax === undefined ? opened : withShortSnapshotReads(opened, snapshotReadRowsMax);
    const engine = sabotage?.engine?.(given, { world: this.#world, process }) ?? given;
    this.#engine = new ObservedEngine(
      engine,
      process,
      this.#options.engineKind === "memory" ? this.disk : undefined,
      this.disk.operations,
    );
    for (const listener of this.onEngine) listener(this.#engine);
    return this.#engine;
  }
}
