import { DirectProbe, Link, RouteTable } from "sherd/core/transport";
import { BROKEN_LINKS, SPARSE_LINKS } from "../broken-links/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const SERVED = "a node that reaches a quorum within one relay serves requests";

const relayBugs = withProfile(BROKEN_LINKS, [
  {
    name: "no-relay",
    what: "a node that cannot dial a peer does not try a third node",
    make: () => patched(RouteTable, () => ({ relaysTo: () => [] })),
    breaks: SERVED,
  },
  {
    name: "half-link-carries-messages",
    what: "Raft's messages use a link of which only one stream works",
    make: () =>
      patched(Link, () => ({
        carriesMessages() {
          return this.messageStream !== undefined;
        },
      })),
    breaks: SERVED,
  },
  {
    name: "relay-stays",
    what: "a relayed link ignores that its direct path works again",
    make: () => patched(DirectProbe, () => ({ hasPassed: () => false })),
    breaks: "links return to their direct paths",
  },
]);

export const linkBugs: readonly Bug[] = [
  ...relayBugs,
  {
    name: "poorly-connected-leader-stays",
    what: "a node keeps leading although a peer reaches members that it does not",
    profile: SPARSE_LINKS,
    make: () => patched(RouteTable, () => ({ hasBetterConnectedPeer: () => false })),
    breaks: SERVED,
  },
];
