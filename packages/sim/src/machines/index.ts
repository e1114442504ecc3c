/** Runs in which several nodes share a machine, and each fault hits all nodes of one machine. */
export { GROWTH, MACHINES, playGrowth, playMachines, playReplicaCount, REPLICA_COUNT, SITUATIONS } from "./run.ts";
