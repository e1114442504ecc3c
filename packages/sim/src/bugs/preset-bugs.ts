import { replaceMethods } from "../node/index.ts";
import { PRESET } from "../preset.ts";
import { type Bug, withProfile } from "./bug.ts";

export const presetBugs: readonly Bug[] = withProfile(PRESET, [
  {
    name: "serves-before-settings",
    what: "a joining node answers its clients before it has the cluster's settings",
    make: () => ({ node: (node) => replaceMethods(node, { mapIsCurrent: true }) }),
    breaks: "a node serves clients only with the cluster's settings",
  },
]);
