import { existsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ClusterId } from "../core/base/index.ts";
import type { Env } from "../core/env/index.ts";
import { type ClusterMap, originalIdOf } from "../core/replication/cluster/index.ts";
import { skipsSyncs } from "../platform/syncs.ts";
import { syncDirectory } from "./durable-file.ts";

const PREFIX = "changed-";
const TEXT = `The membership of the cluster named in this file's name has changed since its bootstrap. A new data directory here
waits until a node of that cluster admits it. Delete this file only to bootstrap the cluster again, without any data.
`;

/** Returns whether a file next to the data directories is a membership marker. */
export const isMembershipMarker = (name: string): boolean => name.startsWith(PREFIX);

/** `data` is the parent of the nodes' directories. `cluster` is the id that the cluster was bootstrapped with. */
export const membershipMarkerPath = (data: string, cluster: ClusterId): string => join(data, PREFIX + cluster);

/**
 * Records, next to a node's data directory, that the cluster's membership has changed since its bootstrap.
 *
 * After all original nodes have been replaced, their wiped hosts know only each other from the cluster file. Without
 * the marker they would bootstrap a second cluster, although the first one is still running.
 */
export class MembershipMarker {
  readonly #data: string;
  readonly #log: Env["log"];
  #done = false;

  constructor(dataDirectory: string, log: Env["log"]) {
    this.#data = dirname(dataDirectory);
    this.#log = log;
  }

  onMap(map: ClusterMap): void {
    if (this.#done || map.membership === undefined) return;
    this.#done = true;
    const path = membershipMarkerPath(this.#data, originalIdOf(map));
    try {
      // Other nodes on this host may write the file concurrently. That is harmless, because only its existence matters.
      if (!existsSync(path)) writeFileSync(path, TEXT, { flush: !skipsSyncs() });
      syncDirectory(this.#data);
    } catch (error) {
      // The node may lack write permission in the parent. It continues, because an operator can achieve the same
      // effect.
      const advice = 'add "begun": true to the cluster file, so that a wiped host cannot bootstrap the cluster again';
      this.#log("warn", `${path} could not be written: ${advice}`, { error: (error as Error).message });
    }
  }
}
