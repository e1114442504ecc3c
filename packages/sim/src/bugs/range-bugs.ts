import { SteppedRangeRead } from "sherd/core/storage/store";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const rangeBugs: readonly Bug[] = [
  {
    name: "range-ends-at-tombstones",
    what: "a range read counts as complete when one of its steps has found only tombstones",
    make: () =>
      patched(SteppedRangeRead, ({ addStep }) => ({
        addStep(step) {
          addStep.call(this, step.rows.length > 0 ? step : { rows: [], complete: true, corruption: step.corruption });
        },
      })),
    profile: "tight",
    isOld: true,
    breaks: ["the comparison finds equal replicas", "replicas apply entries identically"],
  },
];
