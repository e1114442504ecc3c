import { type ByteWriter, type DirectoryId, directoryId, NODES_MAX, type NodeId, nodeId } from "../base/index.ts";
import { FRAME_RELAY_REQUEST, FRAME_ROUTES, MalformedPeerBytes, readId, readWhole, writeId } from "./codec.ts";

/** The routes of a link that is down, in the order of their codes. With `one-way`, only the direct outgoing stream works. */
const DOWN = ["unreachable", "exited", "one-way"] as const;
const RELAYED = DOWN.length;

/** How a node's outgoing stream reaches a peer. A node id names the relay. */
export type Route = "direct" | "unreachable" | "exited" | "one-way" | NodeId;

/** A node's routes that are not direct. In a healthy cluster, there are none. */
export type Routes = ReadonlyMap<NodeId, Exclude<Route, "direct">>;

export const isRelay = (route: Route): route is NodeId => route !== "direct" && !DOWN.some((down) => down === route);

export const isDialedDirectly = (route: Route = "direct"): boolean => route === "direct" || route === "one-way";

export function writeRoutes(out: ByteWriter, routes: Routes): void {
  out.u8(FRAME_ROUTES);
  out.u16(routes.size);
  for (const [node, route] of routes) {
    writeId(out, node);
    if (isRelay(route)) {
      out.u8(RELAYED);
      writeId(out, route);
    } else out.u8(DOWN.indexOf(route));
  }
}

export function readRoutes(body: Uint8Array): Routes {
  return readWhole(body, (input) => {
    const count = input.u16();
    if (count > NODES_MAX) throw new MalformedPeerBytes(`${count} routes, more than ${NODES_MAX}`);
    const routes = new Map<NodeId, Exclude<Route, "direct">>();
    for (let i = 0; i < count; i += 1) {
      const node = nodeId(readId(input));
      const kind = input.u8();
      if (kind > RELAYED) throw new MalformedPeerBytes(`a route of the unknown kind ${kind}`);
      routes.set(node, DOWN[kind] ?? nodeId(readId(input)));
    }
    return routes;
  });
}

/** Asks a node to connect the sender to another member. It has no address, so a relay cannot be aimed elsewhere. */
export interface RelayRequest {
  readonly from: NodeId;
  readonly directory: DirectoryId;
  readonly to: NodeId;
}

/** The one byte that a relay sends when it has reached the target. All later bytes are the target's. */
export const RELAY_READY = 1;

export function writeRelayRequest(out: ByteWriter, { from, directory, to }: RelayRequest): void {
  out.u8(FRAME_RELAY_REQUEST);
  for (const id of [from, directory, to]) writeId(out, id);
}

export function readRelayRequest(body: Uint8Array): RelayRequest {
  return readWhole(body, (input) => ({
    from: nodeId(readId(input)),
    directory: directoryId(readId(input)),
    to: nodeId(readId(input)),
  }));
}
