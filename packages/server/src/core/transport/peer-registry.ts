import {
  type BootCounter,
  ByteReader,
  ByteWriter,
  bytesEqual,
  type DirectoryId,
  type ErrorCode,
  NODES_MAX,
  type NodeId,
  SherdError,
  utf8Bytes,
} from "../base/index.ts";
import type { Env } from "../env/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { hasSamePeerAddress } from "./addresses.ts";
import { type Hello, MalformedPeerBytes, readId, readNodes, readWhole, writeId, writeNodes } from "./codec.ts";
import { KnownStarts } from "./known-starts.ts";
import type { Starts } from "./starts.ts";
import type { NodeAddressBook, PeerIdentity, PeersDisk } from "./types.ts";

export const PEERS_FILE = "peers";
const FILE_MAGIC: Uint8Array = utf8Bytes("SHERDPRS");
const FILE_VERSION = 1;
const FILE_HEADER_BYTES = 16;

/**
 * The result of recording information about a node. `conflict`: it names a different data directory than the known one.
 */
export type Learned = "unchanged" | "updated" | "conflict";

/**
 * Remembers every other node that this node has heard of: its addresses, its boot counter and the id of its data
 * directory. The registry is stored in the file `peers`.
 *
 * Addresses are only hints, and a wrong one merely costs time. Directory ids and boot counters matter for safety. They
 * reveal a node that has lost its disk or runs on an old copy of it, and that could therefore vote twice in one term. A
 * peer's identity is made durable (`recordHandshake`) before any of its messages is delivered.
 */
export class PeerRegistry {
  readonly starts: KnownStarts = new KnownStarts();
  readonly #env: Env;
  readonly #disk: PeersDisk;
  readonly #self: PeerIdentity;
  readonly #nodes = new Map<NodeId, NodeInfo>();
  /**
   * Counts changes; `#changedAt` holds the version of each node's last change. Links gossip the changes that they have
   * not yet sent.
   */
  #version = 0;
  readonly #changedAt = new Map<NodeId, number>();
  /** True if there are changes since the file was last written. */
  #unsaved = false;
  /** Returns true for nodes that must not be evicted when the registry is full. */
  readonly #pinned: (node: NodeId) => boolean;

  /** Throws SHERD_PEERS_DAMAGED, SHERD_DATA_FORMAT or SHERD_DATA_OTHER_CLUSTER. */
  constructor(env: Env, disk: PeersDisk, self: PeerIdentity, pinned: (node: NodeId) => boolean) {
    this.#env = env;
    this.#disk = disk;
    this.#self = self;
    this.#pinned = pinned;
    const file = disk.readFile(PEERS_FILE);
    if (file === undefined) return;
    for (const node of this.#decode(file)) {
      if (node.id === self.nodeId) this.starts.load(node);
      else this.#put(node);
    }
    this.#unsaved = false;
  }

  get nodes(): NodeAddressBook {
    return this.#nodes;
  }

  get version(): number {
    return this.#version;
  }

  get(node: NodeId): NodeInfo | undefined {
    return this.#nodes.get(node);
  }

  changedSince(version: number): NodeInfo[] {
    const changed: NodeInfo[] = [];
    for (const [id, at] of this.#changedAt) if (at > version) changed.push(this.#nodes.get(id) as NodeInfo);
    return changed;
  }

  /** True if the info describes the current start of this node. */
  isSelf({ id, directory, bootCounter }: NodeInfo): boolean {
    const self = this.#self;
    return id === self.nodeId && directory === self.directoryId && bootCounter === self.bootCounter;
  }

  /** Returns the reason to refuse a node of the same cluster, or undefined if its identity matches what is known. */
  validate({ sender }: Hello): { code: ErrorCode; detail: string } | undefined {
    const who = `node ${sender.name} (${sender.id})`;
    if (sender.id === this.#self.nodeId) {
      return { code: "SHERD_PEER_SAME_ID", detail: `${who} has the same id as the node that it connected to.` };
    }
    const known = this.#nodes.get(sender.id);
    if (known === undefined) return undefined;
    return identityConflict(known.directory, known.bootCounter, sender.directory, sender.bootCounter, who);
  }

  /**
   * Compares the directory ids in a hello with the known ones. Returns whether they differ for the sender, whether they
   * differ for this node, and for how many nodes they differ in total.
   */
  directoryConflicts({ sender, gossip }: Hello): { ofSender: boolean; ofSelf: boolean; count: number } {
    const { nodeId, directoryId } = this.#self;
    const conflicting = [sender, ...gossip].filter(({ id, directory }) => {
      const known = id === nodeId ? directoryId : this.#nodes.get(id)?.directory;
      return known !== undefined && directory !== undefined && known !== directory;
    });
    const has = (node: NodeId): boolean => conflicting.some(({ id }) => id === node);
    return { ofSender: has(sender.id), ofSelf: has(nodeId), count: conflicting.length };
  }

  /** Records the identity of a sender that has passed validation. The record is durable when this method returns. */
  recordHandshake(sender: NodeInfo, starts: Starts = []): Learned {
    let learned = this.learn(sender);
    const known = this.#nodes.get(sender.id);
    // Gossip may have given this start the address of a copy.
    if (learned === "unchanged" && known !== undefined && !hasSamePeerAddress(known, sender)) {
      this.#put(sender);
      learned = "updated";
    }
    if (known !== undefined && this.starts.accept(sender, starts)) this.#unsaved = true;
    this.save();
    return learned;
  }

  /** Durably records that the sender runs on a copy, so that it stays refused while its original is down. */
  recordCopy(hello: Hello): void {
    if (this.starts.refuse(hello)) this.#unsaved = true;
    this.save();
  }

  /** Records information about a node, such as gossip. The record becomes durable with the next `save`. */
  learn(info: NodeInfo): Learned {
    const known = this.#nodes.get(info.id);
    if (known === undefined) {
      if (!this.#evictIfFull()) return "unchanged";
      this.#put(info);
      return "updated";
    }
    if (known.directory !== undefined && info.directory !== undefined && known.directory !== info.directory) {
      return "conflict";
    }
    if (info.bootCounter > known.bootCounter) {
      this.#put({ ...info, directory: info.directory ?? known.directory });
      return "updated";
    }
    if (known.directory === undefined && info.directory !== undefined && info.bootCounter === known.bootCounter) {
      this.#put(info);
      return "updated";
    }
    return "unchanged";
  }

  /** Records a node from the cluster map. A quorum agreed on the map, so it may also change the node's directory id. */
  learnFromMap(info: NodeInfo): Learned {
    const learned = this.learn(info);
    if (learned !== "conflict") return learned;
    this.starts.forget(info.id);
    this.#put(info);
    return "updated";
  }

  /** Checks what a peer knows about this node. Returns the reason why this node must shut down, if there is one. */
  checkSelf(gossip: readonly NodeInfo[]): { code: ErrorCode; detail: string } | undefined {
    const { directoryId, bootCounter, nodeId } = this.#self;
    const info = gossip.find(({ id }) => id === nodeId);
    if (info === undefined) return undefined;
    return identityConflict(info.directory, info.bootCounter, directoryId, bootCounter, `this node (${nodeId})`);
  }

  save(): void {
    if (!this.#unsaved) return;
    this.#disk.writeFile(PEERS_FILE, this.#encode());
    this.#unsaved = false;
  }

  #put(node: NodeInfo): void {
    this.#nodes.set(node.id, node);
    this.#version += 1;
    this.#changedAt.set(node.id, this.#version);
    this.#unsaved = true;
  }

  /**
   * If the registry is full, evicts a node that is neither a member nor connected. That is safe because such a node has
   * no vote.
   */
  #evictIfFull(): boolean {
    if (this.#nodes.size < NODES_MAX) return true;
    for (const id of this.#nodes.keys()) {
      if (this.#pinned(id)) continue;
      this.#nodes.delete(id);
      this.#changedAt.delete(id);
      this.starts.forget(id);
      return true;
    }
    return false;
  }

  #encode(): Uint8Array {
    const out = new ByteWriter(1024);
    out.bytes(FILE_MAGIC);
    out.u32(FILE_VERSION);
    const checksumAt = out.skip(4);
    writeId(out, this.#self.clusterId);
    // Earlier releases read no longer list. The starts that do not fit are learned again after a restart.
    writeNodes(out, [...this.#nodes.values(), ...this.starts.toRecords(this.#self.nodeId)].slice(0, NODES_MAX));
    out.patchU32(checksumAt, this.#env.checksum(out.view().subarray(FILE_HEADER_BYTES)));
    return out.copy();
  }

  #decode(file: Uint8Array): NodeInfo[] {
    const corrupt = (why: string): SherdError => new SherdError("SHERD_PEERS_DAMAGED", `File ${PEERS_FILE}: ${why}.`);
    if (file.length < FILE_HEADER_BYTES || !bytesEqual(file.subarray(0, FILE_MAGIC.length), FILE_MAGIC)) {
      throw corrupt("its header is invalid");
    }
    const header = new ByteReader(file, FILE_MAGIC.length);
    const version = header.u32();
    if (version !== FILE_VERSION) {
      throw new SherdError(
        "SHERD_DATA_FORMAT",
        `File ${PEERS_FILE} has format ${version}, but this version reads ${FILE_VERSION}.`,
      );
    }
    const content = file.subarray(FILE_HEADER_BYTES);
    if (header.u32() !== this.#env.checksum(content)) throw corrupt("its checksum does not match");
    try {
      return readWhole(content, (input) => {
        const cluster = readId(input);
        if (cluster !== this.#self.clusterId) {
          throw new SherdError(
            "SHERD_DATA_OTHER_CLUSTER",
            `File ${PEERS_FILE} belongs to cluster ${cluster}, but this node belongs to cluster ${this.#self.clusterId}.`,
          );
        }
        return readNodes(input);
      });
    } catch (error) {
      if (error instanceof MalformedPeerBytes) throw corrupt(error.message);
      throw error;
    }
  }
}

/** Compares the known directory id and boot counter of a node with those it presents. Returns the conflict, if any. */
function identityConflict(
  knownDirectory: DirectoryId | undefined,
  knownCounter: BootCounter,
  directory: DirectoryId,
  counter: BootCounter,
  who: string,
): { code: ErrorCode; detail: string } | undefined {
  if (knownDirectory !== undefined && knownDirectory !== directory) {
    return {
      code: "SHERD_DATA_EMPTIED",
      detail: `The cluster knows ${who} with directory ${knownDirectory}, but it has ${directory}.`,
    };
  }
  if (counter < knownCounter) {
    return {
      code: "SHERD_DATA_OLDER_COPY",
      detail: `The cluster has seen start ${knownCounter} of ${who}, but this is start ${counter}.`,
    };
  }
  return undefined;
}
