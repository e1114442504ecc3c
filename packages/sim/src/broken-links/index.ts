/** Runs in which links stay broken. They check that requests are served during the fault, and not only after it. */
export { BROKEN_LINKS, playBrokenLinks, SPARSE_LINKS } from "./run.ts";
