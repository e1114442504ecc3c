/**
 * transport: carries messages between nodes over TCP, and discovers peers. docs/formats/peer.md describes the wire
 * format.
 *
 * A stream (`stream.ts`) is one connection to a peer. Each node dials every other node, so two nodes have two streams,
 * which together form their link (`link.ts`). A link that is up is therefore known to work in both directions. The
 * stream that the node with the lower id has dialed carries the messages of both nodes.
 *
 * A message, such as a Raft append, takes this path:
 * 1. `peers.ts` adds it to the link's send queue (`send-queue.ts`). On a full link it waits there in a *lane*, such as
 *    that of its group's appends, and the messages of other lanes may overtake it.
 * 2. The event loop has the queue written to the stream, usually as one checksummed frame with all its messages.
 * 3. On the other node, `frame-reader.ts` splits the bytes into frames and messages, and `peers.ts` delivers each
 *    message.
 *
 * A stream begins with a handshake, in which each side sends a hello. The hello identifies the cluster, the node, the
 * node's data directory and its boot counter (the number of times that it has started). It also lists all other nodes
 * that the sender knows. Later changes to that list spread by gossip.
 *
 * Once the cluster has a secret, a challenge comes before the hellos, in which both sides prove it (`challenge.ts`).
 * `peer-gate.ts` decides when that proof is required.
 *
 * A node that cannot dial a peer dials it through a third node, a *relay*, which only copies bytes (`relay.ts`). Nodes
 * tell each other whom they cannot dial (`route-table.ts`). The direct path is probed, and takes over when it is stable.
 * To the layers above, each change of route is an ordinary reconnection.
 *
 * A new node waits until enough peers know its directory id before its replicas vote. This wait is the *bootstrap
 * barrier*, and a node that has passed it is *bootstrapped*.
 *
 * Invariants
 * - No message from a node is delivered before its directory id and boot counter are durable on this node.
 * - A node that has the secret of a cluster with a password sends no hello to, and acts on no frame of, a peer that has
 *   shown neither a certificate nor a key.
 * - A node that presents an unexpected directory id or an older boot counter is refused and told why.
 * - Neither a hello, gossip nor a map replaces a peer that still runs, and a copy of its directory is refused (`copy-guard.ts`).
 * - A link carries messages only while it is up at one of its ends, so Raft and routing agree on which links work.
 * - A relay connects only members, over one hop, and holds a bounded number of their bytes.
 * - Malformed input can do no more than close its connection.
 * - Time is counted in ticks, so a stall of this process does not make its peers look silent.
 * - The send queue is bounded. Messages that do not fit are dropped and counted.
 *
 * This folder does not interpret messages, retransmit lost ones, decide membership, or encrypt.
 */
export { CopyGuard } from "./copy-guard.ts";
export { DirectProbe } from "./direct-probe.ts";
export { JoinClient, type JoinKeys } from "./join-client.ts";
export { KnownStarts } from "./known-starts.ts";
export { Backoff, Link } from "./link.ts";
export { PeerGate } from "./peer-gate.ts";
export { PEERS_FILE } from "./peer-registry.ts";
export { openPeers } from "./peers.ts";
export { RouteTable } from "./route-table.ts";
export { readSavedSecret, SECRET_FILE, saveSecret } from "./secret-file.ts";
export { SendQueue } from "./send-queue.ts";
export { SendWindow } from "./send-window.ts";
export { STARTS_MAX, type Starts, withStart } from "./starts.ts";
export type { PeerCredentials, Peers, PeersHandler } from "./types.ts";
