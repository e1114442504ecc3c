import type { Bug } from "./bug.ts";

export const ceilingBugs: readonly Bug[] = [
  {
    name: "ceiling-never-pauses-writers",
    what: "writers continue above the ceiling for as long as any key may be evicted",
    make: () => ({
      node(node) {
        Object.defineProperty(node.components.dataSize.slowdown, "isPaused", { get: () => false, set() {} });
        return node;
      },
    }),
    profile: "eviction",
    breaks: "the ceiling holds",
  },
];
