export { IDLE_WORKERS, playIdleWorkers, SITUATIONS } from "./run.ts";
