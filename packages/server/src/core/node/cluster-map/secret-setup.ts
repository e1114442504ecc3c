import { type GroupId, META_GROUP, type NodeId, rulesAt } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { type CurrentMap, coordinatorOf, type PeerSecretEdit } from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { MapChanges } from "./map-changes.ts";

/** The edit is repeated at this interval until the local map shows it. */
const REPEAT_MS = 1_000;

export interface SecretSetupDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "random32">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "reachableLeader">;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Gives the cluster the secret that its nodes prove to each other. The meta group's leader puts it into the map, and
 * each member then confirms that it has stored it. The transport stores it before the node acts on that map.
 *
 * A cluster without a password gets a secret too, so that a password can protect it at once, even while members are down.
 */
export class SecretSetup {
  readonly #deps: SecretSetupDependencies;
  #proposing = false;
  #confirmAtMs = 0;

  constructor(deps: SecretSetupDependencies) {
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    const { self, env, map, replicas, hints } = this.#deps;
    const { peerSecret } = map.current;
    if (this.#proposing) return;
    if (peerSecret === undefined) {
      const meta = replicas.get(META_GROUP);
      if (meta?.leads !== true || !rulesAt(meta.stateMachine.level).hasPeerSecret) return;
      // These edits would make the compare-and-set fail that adds the coordinator, for which a new cluster waits.
      if (coordinatorOf(map.current) === undefined) return;
      const word = (): string => (env.random32() >>> 0).toString(16).padStart(8, "0");
      this.#propose({ value: Array.from({ length: 8 }, word).join("") });
    } else if (nowMs >= this.#confirmAtMs && peerSecret.pending.includes(self)) {
      if (hints.reachableLeader(META_GROUP) === undefined) return;
      this.#confirmAtMs = nowMs + REPEAT_MS;
      this.#propose({ storedBy: self });
    }
  }

  #propose(peerSecret: PeerSecretEdit): void {
    this.#proposing = true;
    this.#deps.mapChanges.proposeEdit({ peerSecret }, () => {
      this.#proposing = false;
    });
  }
}
