import { createHash } from "node:crypto";
import type { ServerFacts } from "sherd/core/admin";
import { assert, LEVEL_NEWEST, type Level, SherdError } from "sherd/core/base";
import { Connections } from "sherd/core/client";
import type { ClusterMap, LevelMarks, NodeInfo } from "sherd/core/cluster";
import type { GateLimits } from "sherd/core/gate";
import type { LogOptions } from "sherd/core/log";
import type { ClientSessionLimits, CommandLimits, SessionLimits } from "sherd/core/machine";
import type { Node } from "sherd/core/node";
import type { RaftCoreOptions } from "sherd/core/raft";
import type { ScriptEngine } from "sherd/core/script";
import type { Store, StoreOptions } from "sherd/core/store";
import { SimDisk } from "../disk/index.ts";
import { type EngineKind, LevelStorage, MemoryStorage, type Storage } from "../engine/index.ts";
import type { SimNetwork } from "../network/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { BOOTSTRAPPED, Boot, type Knocks } from "./boot.ts";
import { type Clocks, ObservedEngine } from "./env.ts";
import { observeReads } from "./observe.ts";
import { type CrashKind, SimProcess } from "./process.ts";
import type { Sabotage } from "./sabotage.ts";
import { withSmallPages } from "./small-pages.ts";
import type { NodeWatcher } from "./watcher.ts";

/** Limits of the log, the store and the core: so small that a run of seconds meets recycled segments, snapshots and misses. */
export interface Sizes {
  readonly log: LogOptions;
  readonly store: StoreOptions;
  /** In place of the limits of production. */
  readonly raft?: Partial<RaftCoreOptions>;
  readonly sessions?: SessionLimits;
  readonly clientSessions?: ClientSessionLimits;
  readonly gate?: GateLimits;
  readonly command?: CommandLimits;
  /** After how much work a replica that applies an entry looks whether others should have their turn. */
  readonly lookBytes?: number;
  /** Rows that a snapshot of the engine gives at once, at most. */
  readonly pageRowsMax?: number;
}

export interface MachineOptions {
  readonly world: World;
  readonly network: SimNetwork;
  readonly plan: ClusterMap;
  /** What a new directory is marked with: the first level, if an older version made it. */
  readonly newMarks: LevelMarks;
  readonly info: NodeInfo;
  readonly wasm: Uint8Array;
  readonly scripts: ScriptEngine;
  readonly sizes: Sizes;
  readonly diskWriteMs: readonly [number, number];
  readonly diskReadMs?: readonly [number, number] | undefined;
  readonly engineKind: EngineKind;
  readonly engineMs: readonly [number, number];
  readonly watcher: NodeWatcher;
  readonly sabotage: Sabotage | undefined;
}

/** What INFO would tell: nothing that a simulated client asks. */
const FACTS: ServerFacts = {
  version: "0.0.0",
  processId: 1,
  system: "simulated",
  nodeVersion: "0",
  wallMs: () => 0,
  uptimeMs: () => 0,
  memory: () => ({ residentBytes: 0, heapBytes: 0 }),
  memoryBytes: 0,
  cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
  directory: "",
  debugCommand: "no",
  stall: () => {},
  secrets: {
    sha256Hex: (bytes) => createHash("sha256").update(bytes).digest("hex"),
    randomBytes: (count) => new Uint8Array(count),
  },
};
/**
 * How often a power failure damages the engine's own log. The disk is as good as sound: what is lost there, the node's log
 * writes again.
 */
const ENGINE_LOG_DAMAGED = 0.5;
/** How a node may end over a disk that is unsound. */
const REFUSALS: ReadonlySet<string> = new Set([
  "SHERD_LOG_DAMAGED",
  "SHERD_LOG_GAP",
  "SHERD_STORE_DAMAGED",
  "SHERD_DATA_EMPTIED",
  "SHERD_DATA_OLDER_COPY",
]);

/** A node's machine: what outlives its processes, and the process that runs, if one does. */
export class Machine {
  readonly name: string;
  /** Peer addresses that the next process is given, as the file of a cluster and `--seeds` would. */
  seeds: readonly string[] = [];
  /** Given: a new directory asks others for its place. */
  knocks: Knocks | undefined;
  readonly disk: SimDisk;
  readonly clocks: Clocks = { steadyRate: 1, steadyOffsetMs: 0, wallOffsetMs: 0 };
  /** Errors that the device gave to the process that runs: it has to end itself with one of these codes. */
  readonly #errors: Set<string> = new Set();
  /** Its disk did not keep what it acknowledged: the node may refuse it, and then it is of no more use. */
  unsound = false;
  /** False: nobody starts it, because it is no member yet, or will never be one again. */
  installed = true;
  /** The name by which the cluster knows it. */
  label: string;
  /** What its directory was made from. */
  plan: ClusterMap;
  /** The highest level that the version speaks which is started next. */
  speaks: Level = LEVEL_NEWEST;
  /** Why the last process refused what it found on the disk, if it did. */
  refusal: SherdError | undefined;
  /** After each end of a process. */
  onEnded: (() => void) | undefined;
  readonly #options: MachineOptions;
  readonly #world: World;
  readonly #random: Random;
  readonly #storage: Storage;
  readonly #engineRandom: Random;
  #info: NodeInfo;
  /** All hosts where it ever was. */
  readonly #hosts: Set<string> = new Set();
  #moves = 0;
  #starts = 0;
  #process: SimProcess | undefined;
  #node: Node | undefined;
  #store: Store | undefined;
  #connections: Connections | undefined;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.#world = options.world;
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
      ...(options.diskReadMs !== undefined && { readMs: options.diskReadMs }),
    });
    const random = this.#random.stream("engine");
    this.#engineRandom = random;
    this.#storage =
      options.engineKind === "memory" ? new MemoryStorage(this.disk, random) : new LevelStorage(this.disk, random);
    this.disk.beforeRequest = (request) => this.#process?.request(`disk ${request}`);
    this.disk.onError = (code) => {
      this.#world.coverage.count(`device: ${code}`);
      this.#errors.add(code);
    };
  }

  get alive(): boolean {
    return this.#process?.alive === true;
  }

  get process(): SimProcess | undefined {
    return this.alive ? this.#process : undefined;
  }

  /** Undefined while the process is being opened or is not there. */
  get node(): Node | undefined {
    return this.alive ? this.#node : undefined;
  }

  get store(): Store | undefined {
    return this.alive ? this.#store : undefined;
  }

  /** Takes clients. Undefined while the node does not serve. */
  get connections(): Connections | undefined {
    return this.alive ? this.#connections : undefined;
  }

  start(): void {
    assert(!this.alive, "a machine runs one process of the node");
    this.#starts += 1;
    this.refusal = undefined;
    this.clocks.steadyOffsetMs = this.#random.between(0, 1e6);
    const process = new SimProcess(this.name, this.#world, {
      ended: (kind) => this.#ended(kind),
      mayEnd: (error) => error instanceof SherdError && this.#mayEnd(error),
    });
    this.#process = process;
    this.#world.coverage.count("start");
    this.#world.trace.event(`${this.name} starts, start ${this.#starts}, at ${this.info.addresses.host}`);
    process.run(() => this.#boot(process));
  }

  /** Who and where the node is. */
  get info(): NodeInfo {
    return this.#info;
  }

  /** Whether clients may have been told of this host. */
  wasAt(host: string): boolean {
    return this.#hosts.has(host);
  }

  /** How often it was moved. */
  get moves(): number {
    return this.#moves;
  }

  /** The machine has another address from now on. Between two processes only. */
  moveTo(host: string): void {
    assert(!this.alive, "a process keeps its address");
    const { host: before, peerPort } = this.#info.addresses;
    this.#options.network.vacate(`${before}:${peerPort}`);
    this.#info = { ...this.#info, addresses: { ...this.#info.addresses, host } };
    this.#hosts.add(host);
    this.#moves += 1;
  }

  /** Its replicas were met by others and took part once. */
  get begun(): boolean {
    return this.unsound || this.disk.paths().includes(BOOTSTRAPPED);
  }

  /** A new disk, under the old name of the node. Between two processes only. */
  emptyDisk(): void {
    assert(!this.alive, "a process keeps its disk");
    this.disk.replace();
    this.#storage.clear();
  }

  /** Neither clock jumps. */
  setClockRate(rate: number): void {
    const { clocks } = this;
    const passedMs = this.#world.nowMs * (clocks.steadyRate - rate);
    clocks.steadyOffsetMs += passedMs;
    clocks.wallOffsetMs += passedMs;
    clocks.steadyRate = rate;
  }

  /** Nothing is wrong with the machine any more, but for what its disk has lost. */
  heal(): void {
    const { disk } = this;
    disk.failNext = { write: false, read: false };
    disk.slowFactor = 1;
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    this.process?.crashAtRequest(Number.POSITIVE_INFINITY, "process", "");
    this.resumeDisk();
    this.process?.resume();
  }

  /**
   * One bit of what the engine keeps flips, on the disk: what the process holds in memory stays as it is. False: there is
   * nothing. Call it for a machine whose disk may be unsound only.
   */
  flipRowBit(random: Random): boolean {
    return this.#storage.flipBit(random);
  }

  /** The engine cannot read some rows any more. False: there are none. Call it for a machine whose disk may be unsound only. */
  loseRows(random: Random): boolean {
    return this.#storage.loseRows(random);
  }

  /** What a disk that hung completes now is an event of the process. */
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
    if (isTooOld && this.speaks < LEVEL_NEWEST) {
      // It was told to start the version that the others run.
      this.speaks = LEVEL_NEWEST;
      return true;
    }
    if (error.code === "SHERD_DISK_HANGS") return this.disk.late;
    // What the real engine says of any error of the device but that it is full.
    if (error.code === "SHERD_ENGINE_FAILED") return this.#errors.size > 0;
    if (!this.unsound || !REFUSALS.has(error.code)) return false;
    this.refusal = error;
    return true;
  }

  #ended(kind: CrashKind): void {
    this.#errors.clear();
    this.#options.network.unbind(this.info.id, kind === "process");
    this.disk.crash(kind);
    this.#storage.crash(kind, kind === "power" && this.#engineRandom.chance(ENGINE_LOG_DAMAGED));
    const { image } = this.#options.sabotage ?? {};
    if (image !== undefined && this.#storage instanceof MemoryStorage) {
      this.#storage.replace(image(this.#storage.rows(), this.name));
    }
    this.#node = undefined;
    this.#store = undefined;
    this.#connections = undefined;
    this.#options.watcher.onProcessEnd();
    if (!this.unsound) this.#options.watcher.onImage(this.#readRows());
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
      speaks: this.speaks,
      self: this.info,
      seeds: this.seeds,
      knocks: this.knocks,
      serves: (node, store) => {
        this.#node = node;
        this.#store = store;
        const served = sabotage?.node?.(node, { world: this.#world, process }) ?? node;
        this.#connections = new Connections(observeReads(served, this.#options.watcher), FACTS);
      },
    });
    boot.start();
  }

  #makeEngine(process: SimProcess): ObservedEngine {
    const { sabotage, sizes, engineMs } = this.#options;
    const opened = this.#storage.open({
      random: this.#random.stream(`engine ${this.#starts}`),
      engineMs,
      spoilDatabase: sabotage?.database,
      request: (what) => process.request(what),
      count: (what) => this.#world.coverage.count(what),
      fatal: (error) => process.fatal(error),
    });
    const { pageRowsMax } = sizes;
    const given = pageRowsMax === undefined ? opened : withSmallPages(opened, pageRowsMax);
    const engine = sabotage?.engine?.(given, { world: this.#world, process }) ?? given;
    return new ObservedEngine(engine, process, this.#options.engineKind === "memory" ? this.disk : undefined);
  }
}
