import { type ClusterId, clusterId, META_GROUP, type Slot, utf8Bytes } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { CommandSpec, Reply } from "../../execution/commands/index.ts";
import { ANNOUNCE, MAP_VERSION, MEMBERS, USERS } from "../../execution/state-machine/index.ts";
import {
  admitNode,
  type ChangeComparison,
  type ClusterMap,
  EDIT_MAP,
  encodeMapEdit,
  encodeMembersChange,
  encodeUsersChange,
  type JoinCredentials,
  type JoinReply,
  type JoinRequest,
  type MapEdit,
  type MembersChange,
  mayTakePlannedId,
  type NodeInfo,
  originalIdOf,
  type SettingsChange,
} from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import type { Request } from "../../replication/replica/index.ts";
import type { Routing } from "../../replication/routing/index.ts";
import type { RecoveryAgent } from "../lost-quorum/recovery-agent.ts";
import type { LocalMap } from "./local-map.ts";
import {
  type ChangeMembers,
  OperatorChanges,
  type ParametersChange,
  type ReshardCompletion,
  type ReshardRequest,
} from "./operator-changes.ts";
import { type ChangeUsers, UserChanges } from "./user-changes.ts";

/** Each announcement is an entry in the meta group's log, and a node that starts may get hundreds of links at once. */
const EARLY_ANNOUNCEMENTS_MAX = 4;

interface MapChangesDependencies {
  readonly env: Pick<Env, "monotonicMs" | "random32">;
  readonly map: LocalMap;
  readonly hints: Pick<LeaderHints, "reachableLeader" | "isUp">;
  readonly routing: Pick<Routing, "route">;
  readonly recovery: Pick<RecoveryAgent, "isHalted" | "refusal">;
}

/**
 * Sends this node's changes of the cluster map to the meta group: the node's own addresses, join requests, and the
 * commands of operators.
 */
export class MapChanges {
  readonly #self: NodeInfo;
  readonly #deps: MapChangesDependencies;
  readonly #userChanges: UserChanges;
  readonly #operatorChanges: OperatorChanges;
  #earlyAnnouncements = 0;

  constructor(self: NodeInfo, deps: MapChangesDependencies) {
    this.#self = self;
    this.#deps = deps;
    const wantMap = (version: number): void => {
      const leader = deps.hints.reachableLeader(META_GROUP);
      if (leader !== undefined && leader !== self.id) deps.map.fetchIfNewer(leader, version);
    };
    this.#userChanges = new UserChanges(deps.env, deps.map, {
      propose: (argument, { complete, retried }) => this.#submit(USERS, [argument], complete, retried),
      wantMap,
    });
    this.#operatorChanges = new OperatorChanges(deps.env, deps.map, {
      askVersion: (complete) => this.#submit(MAP_VERSION, [], complete),
      propose: (change, { complete, retried }) => this.proposeMembers(change, complete, retried),
      proposeEdit: (edit, { complete, retried }) => this.proposeEdit(edit, complete, retried),
      wantMap,
    });
  }

  /** Tells whether the local map has all changes that were committed before the call. */
  confirmMap(done: (isCurrent: boolean) => void): void {
    this.#submit(MAP_VERSION, [], (reply) =>
      done(reply.type === "integer" && reply.value <= this.#deps.map.current.version),
    );
  }

  changeMembers(make: ChangeMembers, complete: (reply: Reply) => void): void {
    this.#operatorChanges.change(make, complete);
  }

  changeSettings(settings: SettingsChange, complete: (reply: Reply) => void, parameters?: ParametersChange): void {
    this.#operatorChanges.changeSettings(settings, complete, parameters);
  }

  recordBackup(atMs: number, complete: (reply: Reply) => void): void {
    this.#operatorChanges.recordBackup(atMs, complete);
  }

  reshard(request: ReshardRequest, complete: ReshardCompletion): void {
    this.#operatorChanges.reshard(request, (node) => node === this.#self.id || this.#deps.hints.isUp(node), complete);
  }

  edit(make: (map: ClusterMap) => MapEdit | string | undefined, complete: (reply: Reply) => void): void {
    this.#operatorChanges.edit(make, complete);
  }

  changeComparison(change: ChangeComparison, complete: (reply: Reply) => void): void {
    this.#operatorChanges.changeComparison(change, complete);
  }

  cancelReshard(complete: (reply: Reply) => void): void {
    this.#operatorChanges.cancelReshard(complete);
  }

  /**
   * Handles a join request from a node with a new data directory. `isBootstrapped` is true if this node has passed the
   * `BootstrapBarrier`. `JoinReply` describes the possible answers.
   */
  onJoinRequest(
    request: JoinRequest,
    credentials: JoinCredentials,
    isBootstrapped: boolean,
    answer: (reply: JoinReply) => void,
  ): void {
    const { map } = this.#deps;
    const reply = (fields: Omit<JoinReply, "cluster">): void => answer({ ...fields, cluster: map.current.clusterId });
    const { info, plan } = request;
    if (plan !== undefined && plan.cluster !== originalIdOf(map.current)) {
      // If neither node is bootstrapped, the handshake that follows reports the mismatch.
      return reply(isBootstrapped ? { kind: "other", detail: this.#self.name } : { kind: "begin" });
    }
    if (mayTakePlannedId(map.current, request)) return reply({ kind: isBootstrapped ? "free" : "begin" });
    this.changeMembers(
      (draft) => admitNode(draft, info, { ...credentials, founder: plan !== undefined }),
      (result) => {
        // Only ERR is a definite rejection. After any other error the joining node must retry.
        if (result.type === "error")
          reply(result.kind === "ERR" ? { kind: "no", detail: result.text } : { kind: "later" });
        // The first membership change gives the cluster a new id, and the reply must carry that id. The answer is
        // therefore `in` only once the local map includes the new node.
        else reply({ kind: map.current.nodes.has(info.id) ? "in" : "later" });
      },
    );
  }

  proposeMembers(change: MembersChange, complete: (reply: Reply) => void, retried?: () => void): void {
    const isFirst = this.#deps.map.current.membership === undefined;
    const withId = isFirst ? { ...change, clusterId: this.#drawClusterId() } : change;
    this.#submit(MEMBERS, [encodeMembersChange(withId)], complete, retried);
  }

  proposeEdit(edit: MapEdit, complete: (reply: Reply) => void, retried?: () => void): void {
    this.#submit(EDIT_MAP, [encodeMapEdit(edit)], complete, retried);
  }

  #drawClusterId(): ClusterId {
    const word = (): string => (this.#deps.env.random32() >>> 0).toString(16).padStart(8, "0");
    return clusterId(Array.from({ length: 5 }, word).join(""));
  }

  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void {
    this.#userChanges.change(change, complete);
  }

  onMap(): void {
    this.#userChanges.onMap();
    this.#operatorChanges.retry();
  }

  /** A new link may let the node announce its start before the next periodic `retry`. */
  linkUp(): void {
    if (this.#deps.map.isCurrent || this.#earlyAnnouncements >= EARLY_ANNOUNCEMENTS_MAX) return;
    if (this.#deps.hints.reachableLeader(META_GROUP) !== undefined) this.#earlyAnnouncements += 1;
    this.retry();
  }

  tick(): void {
    this.#userChanges.tick();
  }

  /**
   * Proposes the changes that the map should contain but does not. Failures are ignored, because this runs
   * periodically.
   */
  retry(): void {
    this.#operatorChanges.retry();
    const self = this.#self;
    const { nodes, users } = this.#deps.map.current;
    if (this.#deps.hints.reachableLeader(META_GROUP) === undefined) return;
    const known = nodes.get(self.id);
    const lacksMachine = known?.machine === undefined && self.machine !== undefined;
    // Announce this start until the map records it. Other nodes and clients take the node's addresses from the map.
    if (known === undefined || known.bootCounter < self.bootCounter || lacksMachine) {
      this.#submit(ANNOUNCE, [utf8Bytes(JSON.stringify(self))], () => {});
    }
    // Offer the users from this node's settings until the map has users. The first offer that is committed wins.
    if (users?.version === 0) this.#submit(USERS, [encodeUsersChange({ expected: 0, list: users.list })], () => {});
  }

  #submit(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    complete: Request["complete"],
    retried?: Request["retried"],
  ): void {
    const { isHalted, refusal } = this.#deps.recovery;
    if (isHalted && refusal !== undefined) return complete(refusal);
    const request: Request = {
      spec,
      args,
      slot: 0 as Slot,
      redirect: false,
      allowStale: false,
      complete,
      ...(retried !== undefined && { retried }),
    };
    this.#deps.routing.route(META_GROUP, request, args);
  }
}
