import type { Peer } from "./peer.ts";
import type { Site } from "./site.ts";

/** A node to which clients connect. It is a new object after each change. */
export interface Target {
  readonly site: Site;
  readonly peer: Peer;
  readonly nodeId: string;
}
