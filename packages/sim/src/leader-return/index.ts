/** Runs in which one node restarts under load. They check when and how fast its leaderships return. */
export { LEADER_RETURN, playLeaderReturn, SITUATIONS } from "./run.ts";
