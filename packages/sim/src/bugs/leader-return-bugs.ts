import { LeaderReturn, Leadership } from "sherd/core/replication/leadership";
import { LEADER_RETURN } from "../leader-return/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const leaderReturnBugs: readonly Bug[] = withProfile(LEADER_RETURN, [
  {
    name: "restarted-node-accepts-all",
    what: "a restarted node does not ask its peers to hold the leaderships back",
    make: () => patched(LeaderReturn, () => ({ noticeFor: () => "all" as const })),
    breaks: "leaderships return one at a time",
  },
  {
    name: "lagging-node-invites",
    what: "a restarted node invites leaderships before it has applied its entries",
    make: () => patched(LeaderReturn, () => ({ lags: () => false })),
    breaks: "a restarted node leads only once it keeps up",
  },
  {
    name: "sentinel-master-returns",
    what: "a healthy leader of the meta group gives way to the preferred replica",
    make: () => patched(Leadership, () => ({ staysWhileHealthy: () => false })),
    breaks: "a healthy leader of the meta group stays",
  },
]);
