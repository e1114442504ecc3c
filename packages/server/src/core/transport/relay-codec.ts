import { type ByteWriter, type DirectoryId, directoryId, NODES_MAX, type NodeId, nodeId } from "../base/index.ts";
import { FRAME_RELAY_REQUEST, FRAME_ROUTES, MalformedPeerBytes, readId, readWhole, writeId } from "./codec.ts";

/** How a node's outgoing stream reaches a peer. A node id names the relay. */
export type Route = "direct" | "unreachable" | "exited" | NodeId;

/** A node's routes that are not direct. In a healthy cluster, there are none. */
export type Routes = ReadonlyMap<NodeId, Exclude<Route, "direct">>;

const UNREACHABLE = 0;
const EXITED = 1;
const RELAYED = 2;

export const isRelay = (route: Route | undefined): route is NodeId =>
  route !== undefined && route !== "direct" && route !== "unreachable" && route !== "exited";

export function writeRoutes(out: ByteWriter, routes: Routes): void {
  out.u8(FRAME_ROUTES);
  out.u16(routes.size);
  for (const [node, route] of routes) {
    writeId(out, node);
    if (isRelay(route)) {
      out.u8(RELAYED);
      writeId(out, route);
    } else out.u8(route === "exited" ? EXITED : UNREACHABLE);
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
      if (kind === RELAYED) routes.set(node, nodeId(readId(input)));
      else routes.set(node, kind === EXITED ? "exited" : "unreachable");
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
