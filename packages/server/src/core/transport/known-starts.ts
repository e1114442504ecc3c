import { type BootCounter, directoryId, type NodeId, nodeId } from "../base/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import type { Hello } from "./codec.ts";
import { idOfStart, STARTS_MAX, type Starts, startsFromText, startsToText } from "./starts.ts";

const NO_ADDRESSES = { host: "", peerPort: 0, respPort: 0, clusterPort: 0, grpcPort: 0, httpPort: 0 };
/** These ids share a record with that of the accepted start. The oldest is forgotten first. */
const REFUSED_MAX = STARTS_MAX - 1;

interface KnownStart {
  readonly bootCounter: BootCounter;
  readonly id: number;
  /** The starts of copies that have appeared while this start was running. */
  readonly refused: Starts;
}

const startsOf = ({ levels }: Hello): Starts => levels?.starts ?? [];

/** Remembers the last start of each peer that has completed a handshake, and recognizes the copies of that peer. */
export class KnownStarts {
  readonly #known = new Map<NodeId, KnownStart>();

  /**
   * True only if the hello proves that its directory is not the accepted one. A list that does not reach back to the
   * accepted start proves nothing, because a real node has such a list after many failed starts, or after a rollback.
   */
  isCopy(hello: Hello): boolean {
    const known = this.#known.get(hello.sender.id);
    if (known === undefined) return false;
    const starts = startsOf(hello);
    const id = idOfStart(starts, hello.sender.bootCounter, known.bootCounter);
    if (id !== undefined && id !== known.id) return true;
    return starts.some((later) => known.refused.includes(later));
  }

  /** Returns true if the start is new. The copies of the earlier start lack it, so their ids are no longer needed. */
  accept({ id: node, bootCounter }: NodeInfo, starts: Starts): boolean {
    const id = starts.at(-1);
    if (id === undefined || this.#known.get(node)?.bootCounter === bootCounter) return false;
    this.#known.set(node, { bootCounter, id, refused: [] });
    return true;
  }

  /** Returns true if the start was recorded, which needs the ids of both the copy and its original. */
  refuse(hello: Hello): boolean {
    const known = this.#known.get(hello.sender.id);
    const id = startsOf(hello).at(-1);
    if (known === undefined || id === undefined) return false;
    this.#known.set(hello.sender.id, { ...known, refused: [...known.refused, id].slice(-REFUSED_MAX) });
    return true;
  }

  forget(node: NodeId): void {
    this.#known.delete(node);
  }

  /** The records for the file `peers`. They have this node's own id, so earlier releases skip them. */
  toRecords(self: NodeId): NodeInfo[] {
    return [...this.#known].map(([node, { bootCounter, id, refused }]) => ({
      id: self,
      directory: directoryId(node),
      bootCounter,
      name: startsToText([id, ...refused]),
      addresses: NO_ADDRESSES,
    }));
  }

  load({ directory, bootCounter, name }: NodeInfo): void {
    const [id, ...refused] = startsFromText(name);
    if (directory !== undefined && id !== undefined) this.#known.set(nodeId(directory), { bootCounter, id, refused });
  }
}
