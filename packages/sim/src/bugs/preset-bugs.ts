import { SafeSettings } from "sherd/core/node";
import { replaceMethods } from "../node/index.ts";
import { PRESET } from "../preset.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const presetBugs: readonly Bug[] = [
  {
    name: "serves-before-settings",
    what: "a joining node answers its clients before it has the cluster's settings",
    make: () => ({ node: (node) => replaceMethods(node, { mapIsCurrent: true }) }),
    profile: PRESET,
    breaks: "a node serves clients only with the cluster's settings",
  },
  {
    name: "upgrade-keeps-unsafe-settings",
    what: "only a new cluster gets the safe settings",
    make: () => patched(SafeSettings, () => ({ tick() {} })),
    profile: "last-upgrade",
    breaks: "every cluster gets the safe settings",
  },
];
