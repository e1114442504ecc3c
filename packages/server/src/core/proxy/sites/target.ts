import type { Address } from "../wire/index.ts";
import type { Site } from "./site.ts";

/** A node to which clients connect. It is a new object after each change. */
export interface Target {
  readonly site: Site;
  readonly address: Address;
  readonly nodeId: string;
}
