export { PEER_SECRET, PEER_SECRET_SITUATIONS, playPeerSecret } from "./run.ts";
