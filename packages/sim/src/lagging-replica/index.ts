/** Runs in which a replica must become current while clients write, with a WAL whose limits are small. */
export { INVARIANTS, LAGGING_REPLICA, playLaggingReplica, SITUATIONS } from "./run.ts";
