import { QueueReadAhead, ShardPages } from "sherd/core/execution/state-machine";
import { replaceMethods } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { LISTS, SORTED_SETS } from "./command-names.ts";
import { patched } from "./cross-shard-bugs.ts";

export const blockingReadBugs: readonly Bug[] = [
  {
    name: "blocking-read-absent",
    what: "a blocking read finds no row that has left memory",
    make: () => ({ engine: (engine) => replaceMethods(engine, { getNow: () => "absent" }) }),
    commandNames: SORTED_SETS,
    profile: "tight",
    breaks: { assertion: "every referenced page exists" },
  },
  {
    name: "look-ahead-takes-value-id",
    what: "a look-ahead uses up one of the shard's value ids",
    make: () =>
      patched(ShardPages, ({ copyStateOf }) => ({
        copyStateOf(shard) {
          shard.markIdUsed(shard.counters.nextValueId);
          copyStateOf.call(this, shard);
        },
      })),
    commandNames: SORTED_SETS,
    profile: "tight",
    breaks: [
      "replicas apply entries identically",
      "replicas have identical rows",
      "the comparison finds equal replicas",
    ],
  },
  {
    name: "read-ahead-changes-element",
    what: "the read-ahead of queues overwrites the popped element that it is shown",
    make: () =>
      patched(QueueReadAhead, ({ onPop }) => ({
        onPop(slot, key, end, element, countLeft) {
          onPop.call(this, slot, key, end, element, countLeft);
          element.fill(0);
        },
      })),
    commandNames: LISTS,
    profile: "tight",
    breaks: ["replicas apply entries identically", "replicas have identical rows"],
  },
];
