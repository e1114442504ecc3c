import { createHmac } from "node:crypto";
import {
  bootCounter,
  type ClusterId,
  clusterId,
  crc32,
  type DirectoryId,
  directoryId,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  type Level,
  type NodeId,
  nodeId,
  TICK_MS,
} from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  type ClusterMap,
  DirectoryLevels,
  emptyMap,
  type NodeAddresses,
  type NodeInfo,
  type RecordedLevels,
} from "../../replication/cluster/index.ts";
import { openPeers, type PeerCredentials, type Peers, type PeersHandler, type Starts, withStart } from "../index.ts";
import { MemoryWorld } from "./memory-network.ts";

export const hex = (text: string): string => {
  let out = "";
  for (const char of text) out += char.charCodeAt(0).toString(16).padStart(2, "0");
  return out.padEnd(40, "f").slice(0, 40);
};

export function addresses(at: string): NodeAddresses {
  const [host, port] = at.split(":") as [string, string];
  const peerPort = Number(port);
  return { host, peerPort, respPort: 6379, clusterPort: 7379, grpcPort: 7000, httpPort: 7080 };
}

/** An `Env` with only the parts that the peer transport uses. */
export function testEnv(random32: () => number, log: (line: string) => void): Env {
  const absent = (): never => {
    throw new Error("peers do not use this");
  };
  return {
    monotonicMs: () => 0,
    wallMs: () => 0,
    random32,
    hmac: (key, bytes) => createHmac("sha256", key).update(bytes).digest(),
    checksum: crc32,
    latin1: absent,
    inflate: absent,
    lz4: { compress: absent, decompress: absent },
    setTimer: absent,
    requestIteration: () => {},
    fatal: absent,
    log: (_level, message) => log(message),
  };
}

/** A data directory and the node that runs on it. The object survives the node's restarts. */
export class TestNode {
  readonly #cluster: TestCluster;
  readonly name: string;
  readonly id: NodeId;
  clusterId: ClusterId = clusterId(hex("cluster"));
  directory: DirectoryId;
  boots = 0;
  starts: Starts = [];
  at: string;
  /** The address that the node advertises, if it differs from the real one. */
  advertised: string | undefined;
  files = new Map<string, Uint8Array>();
  peers: Peers | undefined;
  recorded: RecordedLevels = { directoryLevel: LEVEL_SERVED_MIN, minPeerLevel: LEVEL_SERVED_MIN, deadNodes: [] };
  /** The highest format level that the running version supports. */
  newest: Level = LEVEL_NEWEST;
  levels: DirectoryLevels | undefined;
  /** Whether the node has passed the bootstrap barrier with its current directory. */
  isBootstrapped = false;
  /** Further fields of its cluster map. */
  mapFields: Partial<ClusterMap> = {};
  credentials: PeerCredentials = {};
  /** The reason why the cluster refused the node, if it did. */
  refusal: string | undefined;
  /** The events reported to the handler, in order. */
  readonly events: string[] = [];
  readonly logs: string[] = [];
  readonly messages: { from: string; bytes: Uint8Array }[] = [];
  /** Called with each message, while its view is valid. */
  onMessage: ((from: NodeId, message: Uint8Array) => void) | undefined;

  constructor(cluster: TestCluster, name: string, at: string) {
    this.#cluster = cluster;
    this.name = name;
    this.id = nodeId(hex(name));
    this.directory = directoryId(hex(`dir ${name}`));
    this.at = at;
  }

  /** The node as the bootstrap plan lists it, without a directory id or boot counter. */
  planned(): NodeInfo {
    return {
      id: this.id,
      name: this.name,
      addresses: addresses(this.at),
      bootCounter: bootCounter(0),
      directory: undefined,
    };
  }

  /** A start that fails before the node reaches a peer does only this. */
  countStart(): void {
    this.boots += 1;
    this.starts = withStart(this.starts, (this.#cluster.startCount += 1));
  }

  /** Returns a stopped node at another address, with a copy of this node's directory. */
  copyTo(at: string): TestNode {
    const { boots, starts, recorded, newest, isBootstrapped } = this;
    const state = { boots, starts, recorded, newest, isBootstrapped, files: new Map(this.files) };
    return Object.assign(this.#cluster.node(this.name, at), state);
  }

  start(members: readonly NodeInfo[], seeds: readonly string[] = []): void {
    this.countStart();
    const { host, peerPort } = addresses(this.at);
    const self = {
      nodeId: this.id,
      clusterId: this.clusterId,
      directoryId: this.directory,
      bootCounter: bootCounter(this.boots),
      starts: this.starts,
      name: this.name,
      addresses: addresses(this.advertised ?? this.at),
    };
    const env = testEnv(
      () => this.#cluster.world.random32(),
      (line) => this.logs.push(line),
    );
    const disk = {
      readFile: (path: string): Uint8Array | undefined => this.files.get(path),
      writeFile: (path: string, bytes: Uint8Array): void => void this.files.set(path, bytes.slice()),
    };
    this.levels = this.#levels();
    this.peers = openPeers(
      env,
      this.#cluster.world.bind(host, peerPort),
      disk,
      { self, map: this.mapOf(members), seeds, levels: this.levels, credentials: this.credentials },
      this.#handler(),
    );
  }

  mapOf(members: readonly NodeInfo[]): ClusterMap {
    const nodes = new Map(members.map((member) => [member.id, member]));
    return { ...emptyMap(this.clusterId), nodes, ...this.mapFields };
  }

  #levels(): DirectoryLevels {
    const save = (recorded: RecordedLevels): void => {
      this.recorded = recorded;
    };
    return new DirectoryLevels(this.recorded, save, this.newest);
  }

  /** Like kill -9: the node neither closes nor saves anything. */
  kill(): void {
    this.#cluster.world.kill(this.at);
    this.peers = undefined;
  }

  /** Gives the node another disk, under the same name and id. */
  loseDisk(): void {
    this.files = new Map();
    this.directory = directoryId(hex(`new ${this.name}`));
    this.boots = 0;
    this.starts = [];
    this.isBootstrapped = false;
  }

  send(to: TestNode, bytes: Uint8Array): void {
    this.peers?.send(to.id, bytes);
  }

  flush(): void {
    this.peers?.writeQueued();
  }

  isUp(node: TestNode): boolean {
    return this.peers?.isUp(node.id) ?? false;
  }

  knows(node: TestNode): string | undefined {
    const info = this.peers?.known().get(node.id);
    return info && `${info.addresses.host}:${info.addresses.peerPort}`;
  }

  #handler(): PeersHandler {
    const nameOf = (id: NodeId): string => this.#cluster.nodes.find((node) => node.id === id)?.name ?? id;
    return {
      isBootstrapped: () => this.isBootstrapped,
      hasCurrentMap: () => true,
      onJoinRequest: (_request, answer) => answer({ kind: "in", cluster: this.clusterId }),
      onMessage: (from, message) => {
        this.messages.push({ from: nameOf(from), bytes: message.slice() });
        this.onMessage?.(from, message);
      },
      onFragment: () => {},
      onUp: (node) => this.events.push(`up ${nameOf(node)}`),
      onDown: (node, refused) => this.events.push(`${refused ? "gone" : "down"} ${nameOf(node)}`),
      onAddresses: (info) =>
        this.events.push(`${nameOf(info.id)} at ${info.addresses.host}:${info.addresses.peerPort}`),
      onRefused: (code, detail) => {
        this.refusal = detail;
        this.events.push(`refused ${code}`);
        this.kill();
      },
    };
  }
}

/** Nodes on one in-memory network, in virtual time. */
export class TestCluster {
  readonly world: MemoryWorld;
  readonly nodes: TestNode[] = [];
  startCount = 0;

  constructor(seed = 1) {
    this.world = new MemoryWorld(seed);
  }

  node(name: string, at: string): TestNode {
    const node = new TestNode(this, name, at);
    this.nodes.push(node);
    return node;
  }

  /** Advances time and runs all events in that period. */
  pass(milliseconds: number): void {
    this.world.run();
    for (let ms = 0; ms < milliseconds; ms += TICK_MS) {
      for (const node of this.nodes) node.peers?.tick(1);
      this.world.run();
    }
  }
}
