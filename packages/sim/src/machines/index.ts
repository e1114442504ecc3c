/** Runs in which several nodes share a machine, and each fault hits all nodes of one machine. */
export { MACHINES, playMachines, SITUATIONS } from "./run.ts";
