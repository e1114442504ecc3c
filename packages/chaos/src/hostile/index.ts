/**
 * hostile: sends malformed and excessive input to a cluster of real processes while the cluster serves other clients.
 *
 * Invariants
 * - Attackers know only the ports. Bystanders are well-behaved clients, and every reply that they get must be correct.
 * - After each attack, no node may have exited, and every acknowledged write must be readable. At the end, this must
 *   also hold after all nodes have been killed with SIGKILL and restarted.
 * - An attack depends only on the seed. Its outcomes are counted by kind for the report; only a few kinds are failures.
 *
 * This folder does not inject host faults (the rest of packages/chaos does), impersonate a cluster member (Raft does
 * not tolerate Byzantine peers), or test TLS and ACLs.
 */
export { attacks } from "./attacks/index.ts";
export { type HostileResult, MEMORY_MIB_DEFAULT, runHostile } from "./run.ts";
