/** Runs in which one kind of disk operation hangs or is slow. Unlike the other profiles, they check service during the fault. */
export { finishLoads, Load } from "./load.ts";
export { FAULTY_DISKS, leadsReturningGroup, playFaultyDisks, SITUATIONS } from "./run.ts";
