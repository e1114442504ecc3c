/** Runs in which clients offer more than the links carry. They count what is sent twice. */
export { playResends, RESENDS, SITUATIONS } from "./run.ts";
