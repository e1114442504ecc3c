/** Runs that set and lift the write fence while clients write, and then load, open and demote the cluster. */

export { NAMES_OTHER_SITE, SENDS_AWAY } from "./demotion.ts";
export { LOAD_HIDDEN } from "./load-readers.ts";
export { EXPIRY_RESUMED, FOLLOWER_FENCED } from "./opening.ts";
export { FENCE, playFence } from "./run.ts";
