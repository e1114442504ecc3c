import { ScriptTexts } from "sherd/core/execution/scripting";
import { AppliedState, DecisionFeature } from "sherd/core/execution/state-machine";
import { LOST_QUORUM } from "../lost-quorum/index.ts";
import { SCRIPT_CHURN } from "../script-churn.ts";
import { versionOfEntry } from "./applying-bugs.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const growthBugs: readonly Bug[] = [
  {
    name: "version-of-entry",
    what: "two commands of one entry give a key the same version, so WATCH misses the change",
    make: () => versionOfEntry,
    profile: "fault-free",
    breaks: "every change of a row changes its version",
  },
  {
    name: "version-counter-not-saved",
    what: "a replica that restarts takes its versions from the LSNs again",
    make: () =>
      patched(AppliedState, ({ write }) => ({
        write(put) {
          write.call(this, (name, bytes) => {
            if (name !== "next-version") put(name, bytes);
          });
        },
      })),
    profile: "crashes",
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "recovery-ignores-seen-ids",
    what: "a recovery relies on a fixed range of value ids, which an old coordinator has passed",
    make: () =>
      patched(DecisionFeature, ({ endRecovery }) => ({
        endRecovery(number) {
          return endRecovery.call(this, number, 0);
        },
      })),
    profile: LOST_QUORUM,
    scenario: "missed finish",
    isOld: true,
    breaks: [
      "a recovery reuses no value id",
      "the cluster works after a recovery",
      "every value that survives is complete",
    ],
  },
  {
    name: "used-script-evicted",
    what: "running a script does not protect it from eviction",
    make: () => patched(ScriptTexts, () => ({ used() {} })),
    profile: SCRIPT_CHURN,
    breaks: "SCRIPT LOAD evicts the unused scripts",
  },
];
