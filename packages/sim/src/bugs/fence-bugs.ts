import { OK } from "sherd/core/execution/commands";
import { BatchContext, CrossShardBatch } from "sherd/core/execution/cross-shard";
import { ParticipantFeature, WriteFenceFeature } from "sherd/core/execution/state-machine";
import { FenceRepair, LoadGuard, ReadOnlySwitch, StandbyRelease } from "sherd/core/node";
import { Connection } from "sherd/core/service/connection";
import { EXPIRY_RESUMED, FENCE, FOLLOWER_FENCED, LOAD_HIDDEN, NAMES_OTHER_SITE, SENDS_AWAY } from "../fence/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const breaks = "no write is acknowledged beyond the fence";

export const fenceBugs: readonly Bug[] = withProfile(FENCE, [
  {
    name: "fence-not-in-shards",
    what: "a fenced shard applies the writes that a node has let through",
    make: () => patched(WriteFenceFeature, () => ({ before: () => undefined })),
    breaks,
  },
  {
    name: "fence-not-on-coordinator",
    what: "the coordinator commits writes to fenced shards",
    make: () => patched(CrossShardBatch, () => ({ isFencedOff: () => false })),
    breaks,
  },
  {
    name: "fence-shares-batch",
    what: "writes in the fence's own batch are applied after the positions that it returns",
    make: () => patched(BatchContext, () => ({ mayChangeDatabases: () => true })),
    breaks,
  },
  {
    name: "fence-not-saved",
    what: "a shard forgets its fence when it restarts",
    make: () => patched(WriteFenceFeature, () => ({ save() {} })),
    breaks: [breaks, "replicas apply entries identically"],
  },
  {
    name: "fence-stays-behind",
    what: "a handover does not bring the fence, so a new shard accepts writes",
    make: () =>
      patched(ParticipantFeature, ({ prepare }) => ({
        prepare(given, bytes) {
          const { changes } = given;
          const fence = changes.acquisition === undefined ? changes.fence : undefined;
          return prepare.call(this, { ...given, changes: { ...changes, fence } }, bytes);
        },
      })),
    breaks,
  },
  {
    name: "fence-not-repaired",
    what: "shards stay fenced after an interrupted `read-only no`",
    make: () => patched(FenceRepair, () => ({ tick() {} })),
    breaks: "the cluster recovers after the faults",
  },
  {
    name: "load-known-by-map-only",
    what: "a node with an old map shows the data of a standby that is being loaded",
    make: () => patched(LoadGuard, () => ({ learn() {} })),
    breaks: LOAD_HIDDEN,
  },
  {
    name: "load-not-in-replies",
    what: "a forwarded reply does not tell a lagging node that a standby is being loaded",
    make: () => patched(LoadGuard, () => ({ attachTo: (reply) => reply })),
    breaks: LOAD_HIDDEN,
  },
  {
    name: "opening-keeps-follower",
    what: "`read-only no` leaves the checkpoint of a standby, so its follower goes on",
    make: () => patched(StandbyRelease, () => ({ fenceFollower: (done) => done(OK) })),
    breaks: FOLLOWER_FENCED,
  },
  {
    name: "opening-keeps-suspension",
    what: "`read-only no` leaves the expiry of a standby suspended",
    make: () => patched(StandbyRelease, () => ({ resumeExpiry: (done) => done(OK) })),
    breaks: EXPIRY_RESUMED,
  },
  {
    name: "demotion-keeps-subscribers",
    what: "a demoted node leaves the connections of subscribers open",
    make: () =>
      patched(Connection, ({ dismiss }) => ({
        dismiss(error) {
          return !this.isListening && dismiss.call(this, error);
        },
      })),
    breaks: SENDS_AWAY,
  },
  {
    name: "demotion-keeps-old-site",
    what: "a repeated demotion replicates the nodes of the first one",
    make: () => {
      let first: Parameters<ReadOnlySwitch["demote"]>[0] | undefined;
      return patched(ReadOnlySwitch, ({ demote }) => ({
        demote(otherSite, done) {
          first ??= otherSite;
          demote.call(this, first, done);
        },
      }));
    },
    breaks: NAMES_OTHER_SITE,
  },
]);
