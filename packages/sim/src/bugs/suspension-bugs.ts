import { BatchContext } from "sherd/core/execution/cross-shard";
import { Databases, ParticipantFeature } from "sherd/core/execution/state-machine";
import { STANDBY_EXPIRY } from "../standby-expiry/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const MIGRATIONS = { workloads: ["transactions", "migrations"], startsNew: true } as const;

export const suspensionBugs: readonly Bug[] = [
  {
    name: "suspension-not-loaded",
    what: "a shard forgets that expiry is suspended when it restarts or installs a snapshot",
    make: () =>
      patched(Databases, ({ load }) => ({
        load(row) {
          load.call(this, row);
          if (this.suspended !== 0) this.setSuspended(0);
        },
      })),
    ...MIGRATIONS,
    profile: "crashes",
    breaks: "replicas apply entries identically",
  },
  {
    name: "suspension-stays-behind",
    what: "a handover does not bring the suspension of expiry, so keys expire in a new shard",
    make: () =>
      patched(ParticipantFeature, ({ prepare }) => ({
        prepare(given, bytes) {
          const { changes } = given;
          const suspended = changes.acquisition === undefined ? changes.suspended : undefined;
          return prepare.call(this, { ...given, changes: { ...changes, suspended } }, bytes);
        },
      })),
    ...MIGRATIONS,
    profile: "moves",
    breaks: "nothing expires while expiry is suspended",
  },
  {
    name: "coordinator-shows-expired-keys",
    what: "only the shards of a standby hide expired keys, so a read over several shards sees them",
    make: () =>
      patched(BatchContext, ({ isUnexpired }) => ({
        isUnexpired(expiresAtMs, slot) {
          return this.isExpirySuspended(slot) || isUnexpired.call(this, expiresAtMs, slot);
        },
      })),
    profile: STANDBY_EXPIRY,
    breaks: "no client of a standby sees what has expired",
  },
];
