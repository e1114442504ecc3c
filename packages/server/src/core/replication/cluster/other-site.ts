import { type Check, isCount, listOf, objectWith } from "./json.ts";

/** The address at which a standalone client reaches a node. */
export interface RespEndpoint {
  readonly host: string;
  readonly respPort: number;
}

/** A client needs only one node that works, and every node keeps this list in its map. */
export const OTHER_SITE_NODES_MAX = 16;

/** Sentinel's events separate their fields by spaces. A name in the DNS has at most 253 characters. */
const HOST = /^[!-~]{1,253}$/;
const PORT_MAX = 65_535;

const areEndpoints = listOf(
  objectWith({
    host: (host) => typeof host === "string" && HOST.test(host),
    respPort: (port) => isCount(port) && port >= 1 && port <= PORT_MAX,
  }),
);

/** Validates the nodes that a demoted cluster names to its Sentinel clients. */
export const isOtherSite: Check = (value) => areEndpoints(value) && (value as unknown[]).length <= OTHER_SITE_NODES_MAX;
