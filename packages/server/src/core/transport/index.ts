/**
 * peer: the transport for messages between nodes, and peer discovery.
 *
 * Each node dials every other node, so a link that is up is known to work in both directions. Of the two connections,
 * the one dialed by the node with the lower id carries the messages of both nodes. A handshake identifies the cluster,
 * the node, its data directory and its boot counter, and lists all other known nodes. Later changes spread by gossip.
 * docs/formats/peer.md describes the wire format.
 *
 * Invariants
 * - No message from a node is delivered before its directory id and boot counter are durable on this node.
 * - A node that presents an unexpected directory id or an older boot counter is refused and told why.
 * - Malformed input can do no more than close its connection.
 * - Time is counted in ticks, so a stall of this process does not make its peers look silent.
 * - Messages are batched per event-loop iteration in a bounded queue. Those that do not fit are dropped and counted.
 *
 * It does not: interpret messages, retransmit lost ones, decide membership, or encrypt.
 */
export { JoinClient } from "./join-client.ts";
export { PEERS_FILE } from "./peer-registry.ts";
export { openPeers } from "./peers.ts";
export type { NodeAddressBook, PeerIdentity, Peers, PeersDisk, PeersHandler, PeersMap, PeersOptions } from "./types.ts";
