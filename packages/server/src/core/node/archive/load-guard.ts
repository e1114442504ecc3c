import type { ClusterMap } from "../../replication/cluster/index.ts";
import type { ForwardReply } from "../../replication/messages/index.ts";

/** This is below all map versions. */
const NONE = -1;

/**
 * Tells whether a command may have seen a part of a standby's load (docs/inside/cross-shard.md#loads-of-a-standby). As with
 * a sequence lock, the caller takes `stamp` before the command starts, and passes it to `hides` when it has the reply.
 */
export class LoadGuard {
  /** The version of this node's map, or NONE while that shows a load. */
  stamp = 0;
  /** The newest fence of a standby in this node's replicas, or in any reply that it has received. */
  #fenceVersion = NONE;

  onMap({ version, standby }: ClusterMap): void {
    this.stamp = standby?.isLoading === true ? NONE : version;
  }

  learn(fenceVersion: number): void {
    this.#fenceVersion = Math.max(this.#fenceVersion, fenceVersion);
  }

  attachTo(reply: ForwardReply): ForwardReply {
    return this.#fenceVersion === NONE ? reply : { ...reply, standbyFence: this.#fenceVersion };
  }

  hides(stamp: number): boolean {
    return stamp <= this.#fenceVersion;
  }

  get isLoading(): boolean {
    return this.hides(this.stamp);
  }
}
