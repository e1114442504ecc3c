/** Runs in which links are unstable or slow, or only seem so. They check which nodes lead meanwhile. */
export { POOR_LINKS, playPoorLinks, SITUATIONS } from "./run.ts";
