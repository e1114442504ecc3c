import { type ClusterId, clusterId, META_GROUP, type Slot, utf8Bytes } from "../base/index.ts";
import {
  type Claim,
  encodeMembersChange,
  encodeUsersChange,
  firstIdOf,
  type Knock,
  letIn,
  type MembersChange,
  mayBegin,
  type NodeInfo,
  type Verdict,
} from "../cluster/index.ts";
import type { CommandSpec, Reply } from "../command/index.ts";
import type { Env } from "../env/index.ts";
import type { LeaderHints } from "../leadership/index.ts";
import { ANNOUNCE, MAP_VERSION, MEMBERS, USERS } from "../machine/index.ts";
import type { Request } from "../replica/index.ts";
import type { Requests } from "../routing/index.ts";
import type { LocalMap } from "./local-map.ts";
import { type ChangeMembers, MemberChanges } from "./member-changes.ts";
import { type ChangeUsers, UserChanges } from "./user-changes.ts";

/** What a change of the cluster map goes through. */
interface MapChangesDependencies {
  readonly env: Pick<Env, "monotonicMs" | "random32">;
  readonly map: LocalMap;
  readonly hints: Pick<LeaderHints, "reachableLeader">;
  readonly requests: Pick<Requests, "route">;
}

/** What this node asks of the meta group: that the cluster map says where it is, other users, other members. */
export class MapChanges {
  readonly #self: NodeInfo;
  readonly #deps: MapChangesDependencies;
  readonly #userChanges: UserChanges;
  readonly #memberChanges: MemberChanges;

  constructor(self: NodeInfo, deps: MapChangesDependencies) {
    this.#self = self;
    this.#deps = deps;
    const wantMap = (version: number): void => {
      const leader = deps.hints.reachableLeader(META_GROUP);
      if (leader !== undefined && leader !== self.id) deps.map.peerHas(leader, version);
    };
    this.#userChanges = new UserChanges(deps.env, deps.map, {
      propose: (argument, { complete, retried }) => this.#submit(USERS, [argument], complete, retried),
      wantMap,
    });
    this.#memberChanges = new MemberChanges(deps.env, deps.map, {
      askVersion: (complete) => this.#submit(MAP_VERSION, [], complete),
      propose: (change, complete) => this.proposeMembers(change, complete),
      wantMap,
    });
  }

  changeMembers(make: ChangeMembers, complete: (reply: Reply) => void): void {
    this.#memberChanges.change(make, complete);
  }

  /** A new directory asks for a place in the cluster. `begun`: this node's own directory is not new. */
  onJoinRequest(knock: Knock, claim: Claim, begun: boolean, answer: (verdict: Verdict) => void): void {
    const { map } = this.#deps;
    const reply = (verdict: Omit<Verdict, "cluster">): void => answer({ ...verdict, cluster: map.current.clusterId });
    const { info, plan } = knock;
    if (plan !== undefined && plan.cluster !== firstIdOf(map.current)) {
      // Where both are new, their greeting says what is wrong.
      return reply(begun ? { kind: "other", detail: this.#self.name } : { kind: "begin" });
    }
    if (mayBegin(map.current, knock)) return reply({ kind: begun ? "free" : "begin" });
    this.changeMembers(
      (draft) => letIn(draft, info, { ...claim, founder: plan !== undefined }),
      (result) => {
        // Of all errors this one alone says that the cluster has decided.
        if (result.type === "error")
          reply(result.kind === "ERR" ? { kind: "no", detail: result.text } : { kind: "later" });
        // The first change gives the cluster another id, which the newcomer has to know.
        else reply({ kind: map.current.nodes.has(info.id) ? "in" : "later" });
      },
    );
  }

  proposeMembers(change: MembersChange, complete: (reply: Reply) => void): void {
    const isFirst = this.#deps.map.current.membership === undefined;
    const named = isFirst ? { ...change, clusterId: this.#drawClusterId() } : change;
    this.#submit(MEMBERS, [encodeMembersChange(named)], complete);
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
    this.#memberChanges.retry();
  }

  tick(): void {
    this.#userChanges.tick();
  }

  /** What the map should hold by now and does not. Nothing to do on failure: it is called again. */
  retry(): void {
    this.#memberChanges.retry();
    const self = this.#self;
    const { nodes, users } = this.#deps.map.current;
    if (this.#deps.hints.reachableLeader(META_GROUP) === undefined) return;
    const known = nodes.get(self.id);
    // Until the map holds this start's addresses: other nodes and clients find them there.
    if (known === undefined || known.bootCounter < self.bootCounter) {
      this.#submit(ANNOUNCE, [utf8Bytes(JSON.stringify(self))], () => {});
    }
    // Until the map holds users, those that this node was started with are offered: the first who are taken stay.
    if (users?.version === 0) this.#submit(USERS, [encodeUsersChange({ expected: 0, list: users.list })], () => {});
  }

  #submit(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    complete: Request["complete"],
    retried?: Request["retried"],
  ): void {
    const request: Request = {
      spec,
      args,
      slot: 0 as Slot,
      redirect: false,
      stale: false,
      complete,
      ...(retried !== undefined && { retried }),
    };
    this.#deps.requests.route(META_GROUP, request, args);
  }
}
