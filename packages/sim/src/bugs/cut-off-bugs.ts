import { ServingMonitor } from "sherd/core/node";
import { MasterGuesses } from "sherd/core/service/admin";
import { Connection } from "sherd/core/service/connection";
import { CUT_OFF } from "../cut-off/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const cutOffBugs: readonly Bug[] = withProfile(CUT_OFF, [
  {
    name: "cut-off-drops-pop",
    what: "a node that is cut off closes a connection whose pop is in flight",
    make: () =>
      patched(Connection, () => ({
        dismiss(this: Connection) {
          this.kill();
          return true;
        },
      })),
    breaks: "a connection closes only after its replies",
  },
  {
    name: "probe-ignores-lag",
    what: "the probe for load balancers passes as soon as the node reaches a leader",
    make: () =>
      patched(ServingMonitor, () => ({
        reasonsAmong(this: ServingMonitor) {
          return this.isCutOff ? ["cut-off" as const] : [];
        },
      })),
    breaks: "the probe tells where clients are served",
  },
  {
    name: "sentinel-repeats-guess",
    what: "a node that is cut off always names the same other node",
    make: () =>
      patched(MasterGuesses, ({ next }) => {
        const first = new WeakMap<MasterGuesses, ReturnType<MasterGuesses["next"]>>();
        return {
          next() {
            if (!first.has(this)) first.set(this, next.call(this));
            return first.get(this);
          },
        };
      }),
    breaks: "a sentinel names a node that is worth trying",
  },
]);
