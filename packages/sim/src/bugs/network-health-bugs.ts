import { DiskMonitor, LinkRecord, NetworkMonitor, ProcessStalls } from "sherd/core/node";
import { LeaderHints } from "sherd/core/replication/leadership";
import { SendQueue, SendWindow } from "sherd/core/transport";
import { POOR_LINKS } from "../poor-links/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const GIVES_WAY = "a node with poor links does not lead";
const BLAMELESS = "only a node with worse links than the others gives way";

export const networkHealthBugs: readonly Bug[] = withProfile(POOR_LINKS, [
  {
    name: "distant-node-attracts-leaders",
    what: "leaders return to a distant node for its clients or for balance",
    make: () => patched(LeaderHints, ({ isUp }) => ({ isSteady: isUp })),
    breaks: GIVES_WAY,
  },
  {
    name: "outages-forgotten",
    what: "a link counts as healthy as soon as it works again",
    make: () => patched(LinkRecord, () => ({ isFaultyInbound: () => false })),
    breaks: GIVES_WAY,
  },
  {
    name: "distant-without-comparison",
    what: "a node takes its links for slow although all others are as slow",
    make: () => patched(NetworkMonitor, () => ({ peerQuorumMs: () => 0 })),
    breaks: BLAMELESS,
  },
  {
    name: "worst-link-decides",
    what: "a node blames itself for one faulty link, although it reaches a quorum over the others",
    make: () =>
      patched(NetworkMonitor, ({ costOfQuorum }) => ({
        lacksQuorumWithout(isFaulty) {
          let hasFaultyLink = false;
          costOfQuorum.call(this, (peer) => {
            hasFaultyLink ||= isFaulty(peer);
            return 0;
          });
          return hasFaultyLink;
        },
      })),
    breaks: BLAMELESS,
  },
  {
    name: "stall-counts-as-outage",
    what: "the stalls of a process are taken for faults of its links",
    make: () => patched(ProcessStalls, () => ({ tick() {} })),
    breaks: BLAMELESS,
  },
  {
    name: "restart-counts-as-outage",
    what: "the restarts of a node are taken for faults of its links",
    make: () =>
      patched(NetworkMonitor, ({ receive }) => ({
        receive(from, report) {
          receive.call(this, from, { ...report, bootCounter: 1 });
        },
      })),
    breaks: BLAMELESS,
  },
  {
    name: "distant-node-is-no-fallback",
    what: "a distant node does not take over even if no other node is eligible",
    make: () => patched(DiskMonitor, () => ({ isFallback: () => false })),
    breaks: "a shard with a healthy quorum serves in bounded time",
  },
  {
    name: "heartbeats-behind-bulk-data",
    what: "all messages of a full link wait in one lane",
    make: () =>
      patched(SendQueue, ({ push }) => ({
        push(_lane, ...rest) {
          return push.call(this, 1, ...rest);
        },
      })),
    breaks: "a full link causes no election",
  },
  {
    name: "no-send-window",
    what: "a link writes all that its socket accepts, where no heartbeat can overtake it",
    make: () => patched(SendWindow, () => ({ freeBytes: () => Number.POSITIVE_INFINITY })),
    breaks: "a full link causes no election",
  },
]);
