import { PeerGate } from "sherd/core/transport";
import { PEER_SECRET } from "../peer-secret/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** Bugs in the authentication of peers. */
export const secretBugs: readonly Bug[] = withProfile(PEER_SECRET, [
  {
    name: "secret-enforced-early",
    what: "the secret is demanded of a member that has not received it",
    make: () => patched(PeerGate, () => ({ isPending: () => false })),
    situation: "a member is down while the secret is made",
    breaks: "every member gets the cluster's secret",
  },
  {
    name: "secret-waived-after-start",
    what: "a node that has just started assumes that no password was set while it was down",
    make: () =>
      patched(PeerGate, ({ admits }) => ({
        admits(stream, peer, isJoin) {
          return !this.isLocked || admits.call(this, stream, peer, isJoin);
        },
      })),
    situation: "the password is set while a member is down",
    breaks: "a stranger gets nothing from a cluster with a password",
  },
]);
