import { META_GROUP } from "sherd/core/base";
import type { ChangeMembers } from "sherd/core/node";
import {
  admitNode,
  drainNode,
  emptyMap,
  type MembershipDraft,
  membershipOf,
  placementsOf,
  replaceNode,
  setReplicaCount,
  stayingNodesOf,
} from "sherd/core/replication/cluster";
import { saveSecret } from "sherd/core/transport";
import type { SimHost } from "./node/index.ts";
import { Operator, RETRY_MS } from "./operator.ts";
import type { ProfileKind } from "./profile-kind.ts";
import { RivalOperators } from "./rival-operators.ts";
import type { Random, World } from "./world/index.ts";

/** The time between two actions of the operator. */
const STEP_MS = [300, 4_000] as const;
/** In runs with automatic replacement, the downtime after which the cluster gives up a node. */
const REPLACE_AFTER_MS = 3_000;
/** In runs with corruption, the delay before a disk loses rows. `LOOK_MS` is the polling interval. */
const CORRUPTION_DELAY_MS = [500, 5_000] as const;
const POLL_MS = 100;
/** The replication factor. The cluster never shrinks below this number of nodes. */
export const COPIES = 3;
const CLAIM = { certified: true, tokenHash: undefined, nowMs: 0 };

/** Makes a change idempotent: a late retry must not affect another node that has taken over the name. */
const once =
  ({ info, label }: SimHost, make: ChangeMembers): ChangeMembers =>
  (draft) =>
    draft.map.nodes.get(info.id)?.name === label ? make(draft) : undefined;

/**
 * A simulated operator that adds hosts, removes hosts, and replaces hosts that have failed permanently. It retries each
 * change until a node acknowledges it.
 *
 * In some runs the operator enables automatic replacement first, and then leaves failed hosts to the cluster. In some
 * runs a disk also loses rows, and its node must rebuild the replica or be replaced. In others, the number of replicas
 * changes.
 */
export class Members {
  readonly #world: World;
  readonly #random: Random;
  readonly #spares: SimHost[];
  /** The hosts that must be members at the end of the run. */
  readonly #members: Set<SimHost>;
  readonly #operator: Operator;
  readonly #rivals: RivalOperators | undefined;
  #over = false;
  /** Corruption needs a stable cluster, which changes could prevent for a whole run. In some runs they wait for it. */
  #awaitsCorruption = false;
  #isCorrupted = false;
  /** A host has lost rows, and its node has not noticed yet. Losing another host could then cost a group two replicas. */
  #isCorruptionUnnoticed = false;
  #hasJoined = false;
  /** The number of replicas that the operator wants. It always returns to `COPIES`. */
  #copies = COPIES;
  readonly #heals: boolean;
  readonly #corrupts: ProfileKind["corruptsMember"];

  /** With `hasRivals`, other operators change the membership concurrently. */
  constructor(
    world: World,
    hosts: readonly SimHost[],
    spares: readonly SimHost[],
    hasRivals: boolean,
    corrupts?: ProfileKind["corruptsMember"],
  ) {
    this.#corrupts = corrupts;
    this.#world = world;
    this.#random = world.random.stream("members");
    this.#members = new Set(hosts);
    this.#spares = [...spares];
    this.#operator = new Operator(world, this.#random, () => this.present);
    this.#rivals = hasRivals ? new RivalOperators(world, () => this.present) : undefined;
    this.#heals = this.#random.chance(0.4);
  }

  /** The hosts that are expected to serve requests. */
  get present(): readonly SimHost[] {
    return [...this.#members];
  }

  start(): void {
    if (this.#heals)
      this.#operator.say(
        "heal",
        (draft) => this.#enableReplacement(draft),
        () => {},
      );
    this.#next();
    const rivals = this.#rivals;
    // The competing operators need one more host to drain a node.
    if (rivals !== undefined) this.#addHost(() => rivals.start());
    const random = this.#world.random.stream("damage of members");
    const corruptsEarly = this.#corrupts === undefined ? random.chance(0.3) : this.#corrupts === "before a join";
    const joinsFirst = !corruptsEarly && rivals === undefined && (this.#corrupts !== undefined || random.chance(0.4));
    if (!corruptsEarly && !joinsFirst) {
      if (rivals === undefined && random.chance(0.5)) this.#addHost(() => this.#varyReplicaCount(random));
      return;
    }
    this.#awaitsCorruption = rivals === undefined;
    // Reserve a spare host in case the corrupt node cannot recover.
    const spare = this.#spares.pop() as SimHost;
    if (joinsFirst) this.#addHost(() => this.#corruptRows(random, spare));
    else this.#world.after(random.between(...CORRUPTION_DELAY_MS), () => this.#corruptRows(random, spare));
  }

  /** Changes the number of replicas, and restores it after a while, whether or not the change is complete. */
  #varyReplicaCount(random: Random): void {
    if (this.#over) return;
    const again = (): void => this.#world.after(random.between(...STEP_MS), () => this.#varyReplicaCount(random));
    const ask = (count: number, done: () => void): void => {
      this.#copies = count;
      const make: ChangeMembers = (draft) =>
        setReplicaCount(draft, Math.min(this.#copies, Math.max(COPIES, stayingNodesOf(draft.map).length)));
      this.#operator.say(`replicas ${count}`, make, done);
    };
    ask(random.pick([1, 2, 5, 5]), () => this.#world.after(3 * random.between(...STEP_MS), () => ask(COPIES, again)));
  }

  /** Asks for one more host to join, as soon as the cluster has bootstrapped. */
  #addHost(then: () => void): void {
    this.#world.after(POLL_MS, () => {
      if (this.#over) return;
      if (!this.present.every(({ begun }) => begun)) return this.#addHost(then);
      const spare = this.#spares.shift();
      if (spare !== undefined) this.#join(spare, spare.name);
      then();
    });
  }

  /** Waits until the cluster is healthy, and then makes one host's disk lose rows. */
  #corruptRows(random: Random, spare: SimHost): void {
    if (this.#over) return;
    const host = random.pick(this.present);
    if (!this.isStable || host.process === undefined) {
      return this.#world.after(POLL_MS, () => this.#corruptRows(random, spare));
    }
    let lost = false;
    host.process.run(() => {
      host.mayHaveLostData = true;
      lost = host.loseRows(random);
      host.mayHaveLostData = lost;
    });
    if (!lost) return this.#world.after(POLL_MS, () => this.#corruptRows(random, spare));
    this.#awaitsCorruption = false;
    this.#isCorrupted = true;
    this.#isCorruptionUnnoticed = true;
    if (this.#hasJoined) this.#world.coverage.count("members: corruption after a join");
    this.#world.trace.event(`${host.name} loses rows`);
    this.#world.coverage.count("members: rows corrupted");
    this.#look(host, spare);
  }

  #look(host: SimHost, spare: SimHost): void {
    const isNoticed = [...(host.node?.replicas() ?? [])].some(({ corruption }) => corruption !== undefined);
    if (isNoticed || host.refusal !== undefined || !this.#members.has(host)) this.#isCorruptionUnnoticed = false;
    if (!this.#members.has(host)) return;
    if (host.refusal === undefined) return this.#world.after(POLL_MS, () => this.#look(host, spare));
    this.#world.coverage.count("members: corrupt beyond repair");
    this.#replace(host, spare);
  }

  #enableReplacement(draft: MembershipDraft): undefined {
    if (draft.membership.replaceAfterMs === undefined) draft.set({ replaceAfterMs: REPLACE_AFTER_MS });
  }

  #next(): void {
    this.#world.after(this.#random.between(...STEP_MS), () => {
      if (this.#over) return;
      // Usually wait for the previous change, but sometimes overlap with it.
      if (this.#operator.open === 0 || this.#random.chance(0.2)) this.#step();
      this.#next();
    });
  }

  end(): void {
    this.#over = true;
    this.#rivals?.end();
  }

  #step(): void {
    const spare = this.#spares[0];
    // Leave a corrupt node alone, because it must recover without help.
    const host = this.#random.pick(this.present.filter(({ mayHaveLostData }) => !mayHaveLostData));
    const begun = this.present.every((one) => one.begun);
    if (!begun || this.#awaitsCorruption) return;
    if (this.#heals && this.#members.size > COPIES && this.#random.chance(0.5) && this.#mayLoseHost)
      this.#abandon(host);
    else if (spare === undefined || (this.#members.size > COPIES && this.#random.chance(0.4))) {
      if (this.#members.size > COPIES) this.#remove(host);
    } else if (this.#random.chance(0.5)) {
      this.#spares.shift();
      this.#join(spare, spare.name);
    } else if (this.#mayLoseHost) {
      // Replace a host only in a healthy cluster: a group that already lacks a replica would lose its quorum.
      this.#spares.shift();
      this.#replace(host, spare);
    }
  }

  get #mayLoseHost(): boolean {
    return !this.#isCorruptionUnnoticed && this.isStable;
  }

  #remove(host: SimHost): void {
    this.#members.delete(host);
    this.#operator.say(
      `remove ${host.name}`,
      once(host, (draft) => drainNode(draft, host.label, "removed")),
      () => {},
    );
  }

  /** Fails a host permanently without telling the cluster. */
  #abandon(lost: SimHost): void {
    this.#world.trace.event(`${lost.name} is lost`);
    this.#world.coverage.count("members: abandon");
    this.#lose(lost);
  }

  #lose(lost: SimHost): void {
    this.#members.delete(lost);
    lost.installed = false;
    lost.process?.crash("power");
  }

  #replace(lost: SimHost, spare: SimHost): void {
    this.#lose(lost);
    this.#operator.say(
      `replace ${lost.name}`,
      once(lost, (draft) => replaceNode(draft, lost.label, () => false)),
      () => this.#join(spare, lost.label),
    );
  }

  #join(spare: SimHost, label: string): void {
    this.#hasJoined = true;
    if (this.#isCorrupted) this.#world.coverage.count("members: join after corruption");
    spare.label = label;
    this.#members.add(spare);
    this.#operator.say(
      `let ${spare.name} in as ${label}`,
      (draft) => admitNode(draft, { ...spare.info, name: label }, CLAIM),
      () => this.#enter(spare),
    );
  }

  /** Starts a joining host, with a data directory that has the cluster's current id. */
  #enter(spare: SimHost): void {
    const map = this.present.find(({ node }) => node?.map.nodes.has(spare.info.id))?.node?.map;
    if (!this.#members.has(spare)) return;
    if (map === undefined) return this.#world.after(RETRY_MS, () => this.#enter(spare));
    spare.plan = emptyMap(map.clusterId);
    // A real node gets the secret with the reply to its join request.
    const secret = map.peerSecret && { value: map.peerSecret.value, pending: [] };
    if (secret) saveSecret({ writeFile: (path, bytes) => spare.disk.put(path, bytes) }, { secret, version: 0 });
    spare.installed = true;
    spare.start();
  }

  /** Describes the expected and the actual membership, for the report of a violation. */
  get situation(): string {
    const map = this.present.find(({ node }) => node !== undefined)?.node?.map;
    if (map === undefined) return "no running node has a cluster map";
    const names = this.present.map(({ name }) => name);
    const groups = placementsOf(map).map(({ group, replicas }) => `${group}: ${JSON.stringify(replicas)}`);
    return `${names.join(", ")} should be members, ${this.#operator.open} changes are unacknowledged; ${JSON.stringify(map.membership)} ${groups.join("; ")}`;
  }

  /** Whether no change is in flight, and every group's replicas run where the map places them and are voters. */
  get isStable(): boolean {
    const hosts = this.present;
    const map = hosts[0]?.node?.map;
    if (this.#operator.open > 0 || this.#rivals?.isIdle === false || map === undefined) return false;
    if (this.#copies !== COPIES) return false;
    const there = new Set(hosts.map(({ info }) => info.id));
    // A node that was given up stays in the map until another node takes its name.
    if (membershipOf(map).leaving.some(({ node, elsewhere }) => there.has(node) || elsewhere === undefined))
      return false;
    return placementsOf(map).every(({ group, replicas }) => {
      if (!replicas.every(({ node }) => there.has(node))) return false;
      if (group !== META_GROUP && replicas.length !== COPIES) return false;
      return hosts.every(({ info, node }) => {
        const here = node?.replicaOf(group);
        const planned = replicas.find((replica) => replica.node === info.id);
        if (node?.map.version !== map.version) return false;
        if (here === undefined || planned === undefined) return here === planned;
        if (here.corruption !== undefined) return false;
        const { voters, learners, votersOutgoing } = here.stateMachine.applied.confState;
        const votes = voters.length === replicas.length && voters.includes(here.id);
        return here.id === planned.replica && votes && learners.length + votersOutgoing.length === 0;
      });
    });
  }
}
