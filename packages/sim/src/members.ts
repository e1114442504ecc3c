import { META_GROUP } from "sherd/core/base";
import {
  emptyMap,
  emptyNode,
  letIn,
  type MembersDraft,
  membershipOf,
  placementsOf,
  replaceNode,
} from "sherd/core/cluster";
import type { ChangeMembers } from "sherd/core/node";
import type { Machine } from "./node/index.ts";
import { AGAIN_MS, Operator } from "./operator.ts";
import { RivalOperators } from "./rival-operators.ts";
import type { Random, World } from "./world/index.ts";

/** Between two things that the operator wants. */
const STEP_MS = [300, 4_000] as const;
/** In some runs: after how long nodes are given up of which nobody says that they are lost. */
const REPLACE_AFTER_MS = 3_000;
/** In some runs: until a disk loses rows, and between two looks at what became of its node. */
const DAMAGE_MS = [500, 5_000] as const;
const LOOK_MS = 100;
/** Replicas of each group: fewer nodes than that are never left. */
export const COPIES = 3;
const CLAIM = { certified: true, tokenHash: undefined, nowMs: 0 };

/** Said again after it was done, it must not mean whoever has the name by then. */
const once =
  ({ info, label }: Machine, make: ChangeMembers): ChangeMembers =>
  (draft) =>
    draft.map.nodes.get(info.id)?.name === label ? make(draft) : undefined;

/**
 * An operator who changes who belongs to the cluster: lets new machines in, takes others out, and puts new ones in the place of
 * machines that died for good. Each time he says it until somebody has answered that it is so. In some runs he has said beforehand that
 * nodes which are gone for long are to be given up, and leaves it at that when one dies. In some runs a disk loses rows meanwhile: its node
 * makes its replica anew, or has to be replaced.
 */
export class Members {
  readonly #world: World;
  readonly #random: Random;
  readonly #spares: Machine[];
  /** Who should be there in the end. */
  readonly #members: Set<Machine>;
  readonly #operator: Operator;
  readonly #rivals: RivalOperators | undefined;
  #over = false;
  readonly #heals: boolean;

  /** `hasRivals`: other operators change the membership at the same time. */
  constructor(world: World, machines: readonly Machine[], spares: readonly Machine[], hasRivals: boolean) {
    this.#world = world;
    this.#random = world.random.stream("members");
    this.#members = new Set(machines);
    this.#spares = [...spares];
    this.#operator = new Operator(world, this.#random, () => this.present);
    this.#rivals = hasRivals ? new RivalOperators(world, () => this.present) : undefined;
    this.#heals = this.#random.chance(0.4);
  }

  /** Those that should serve. */
  get present(): readonly Machine[] {
    return [...this.#members];
  }

  start(): void {
    if (this.#heals)
      this.#operator.say(
        "heal",
        (draft) => this.#promise(draft),
        () => {},
      );
    this.#next();
    const rivals = this.#rivals;
    if (rivals !== undefined) this.#world.after(LOOK_MS, () => this.#startRivals(rivals));
    const random = this.#world.random.stream("damage of members");
    if (!random.chance(0.3)) return;
    // Kept for the case that the node cannot go on.
    const spare = this.#spares.pop() as Machine;
    this.#world.after(random.between(...DAMAGE_MS), () => this.#damage(random, spare));
  }

  /** One more machine joins first, so that they can drain a node. */
  #startRivals(rivals: RivalOperators): void {
    if (this.#over) return;
    if (!this.present.every(({ begun }) => begun)) return this.#world.after(LOOK_MS, () => this.#startRivals(rivals));
    const spare = this.#spares.shift();
    if (spare !== undefined) this.#join(spare, spare.name);
    rivals.start();
  }

  /** Of a cluster that is whole. */
  #damage(random: Random, spare: Machine): void {
    if (this.#over) return;
    const machine = random.pick(this.present);
    if (!this.settled || machine.process === undefined) {
      return this.#world.after(LOOK_MS, () => this.#damage(random, spare));
    }
    let lost = false;
    machine.process.run(() => {
      machine.unsound = true;
      lost = machine.loseRows(random);
      machine.unsound = lost;
    });
    if (!lost) return this.#world.after(LOOK_MS, () => this.#damage(random, spare));
    this.#world.trace.event(`${machine.name} loses rows`);
    this.#world.coverage.count("members: damage");
    this.#look(machine, spare);
  }

  #look(machine: Machine, spare: Machine): void {
    if (!this.#members.has(machine)) return;
    if (machine.refusal === undefined) return this.#world.after(LOOK_MS, () => this.#look(machine, spare));
    this.#world.coverage.count("members: damaged beyond repair");
    this.#replace(machine, spare);
  }

  #promise(draft: MembersDraft): undefined {
    if (draft.membership.replaceAfterMs === undefined) draft.set({ replaceAfterMs: REPLACE_AFTER_MS });
  }

  #next(): void {
    this.#world.after(this.#random.between(...STEP_MS), () => {
      if (this.#over) return;
      // One thing at a time, mostly.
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
    // Whoever is damaged has to get along by itself.
    const machine = this.#random.pick(this.present.filter(({ unsound }) => !unsound));
    const begun = this.present.every((one) => one.begun);
    if (!begun) return;
    if (this.#heals && this.#members.size > COPIES && this.#random.chance(0.5) && this.settled) this.#abandon(machine);
    else if (spare === undefined || (this.#members.size > COPIES && this.#random.chance(0.4))) {
      if (this.#members.size > COPIES) this.#remove(machine);
    } else if (this.#random.chance(0.5)) {
      this.#spares.shift();
      this.#join(spare, spare.name);
    } else if (this.settled) {
      // Of a group that has lost one replica the next one would be the majority.
      this.#spares.shift();
      this.#replace(machine, spare);
    }
  }

  #remove(machine: Machine): void {
    this.#members.delete(machine);
    this.#operator.say(
      `remove ${machine.name}`,
      once(machine, (draft) => emptyNode(draft, machine.label, "removed")),
      () => {},
    );
  }

  /** Its machine never comes back, and nobody says so. */
  #abandon(lost: Machine): void {
    this.#world.trace.event(`${lost.name} is lost`);
    this.#world.coverage.count("members: abandon");
    this.#lose(lost);
  }

  #lose(lost: Machine): void {
    this.#members.delete(lost);
    lost.installed = false;
    lost.process?.crash("power");
  }

  #replace(lost: Machine, spare: Machine): void {
    this.#lose(lost);
    this.#operator.say(
      `replace ${lost.name}`,
      once(lost, (draft) => replaceNode(draft, lost.label, () => false)),
      () => this.#join(spare, lost.label),
    );
  }

  #join(spare: Machine, label: string): void {
    spare.label = label;
    this.#members.add(spare);
    this.#operator.say(
      `let ${spare.name} in as ${label}`,
      (draft) => letIn(draft, { ...spare.info, name: label }, CLAIM),
      () => this.#enter(spare),
    );
  }

  /** Its directory is made as one of the cluster, under the id that this has by now. */
  #enter(spare: Machine): void {
    const map = this.present.find(({ node }) => node?.map.nodes.has(spare.info.id))?.node?.map;
    if (!this.#members.has(spare)) return;
    if (map === undefined) return this.#world.after(AGAIN_MS, () => this.#enter(spare));
    spare.plan = emptyMap(map.clusterId);
    spare.installed = true;
    spare.start();
  }

  /** For people who look for what is missing. */
  get situation(): string {
    const map = this.present.find(({ node }) => node !== undefined)?.node?.map;
    if (map === undefined) return "nobody has a map";
    const names = this.present.map(({ name }) => name);
    const groups = placementsOf(map).map(({ group, replicas }) => `${group}: ${JSON.stringify(replicas)}`);
    return `${names.join(", ")} shall be there, ${this.#operator.open} wishes open; ${JSON.stringify(map.membership)} ${groups.join("; ")}`;
  }

  /** Nothing is under way, and every group's replicas run where the map says, and vote. */
  get settled(): boolean {
    const machines = this.present;
    const map = machines[0]?.node?.map;
    if (this.#operator.open > 0 || this.#rivals?.settled === false || map === undefined) return false;
    const there = new Set(machines.map(({ info }) => info.id));
    // Those that were given up keep their names until somebody takes them.
    if (membershipOf(map).leaving.some(({ node, elsewhere }) => there.has(node) || elsewhere === undefined))
      return false;
    return placementsOf(map).every(({ group, replicas }) => {
      if (!replicas.every(({ node }) => there.has(node))) return false;
      if (group !== META_GROUP && replicas.length !== COPIES) return false;
      return machines.every(({ info, node }) => {
        const here = node?.replicaOf(group);
        const planned = replicas.find((replica) => replica.node === info.id);
        if (node?.map.version !== map.version) return false;
        if (here === undefined || planned === undefined) return here === planned;
        if (here.damage !== undefined) return false;
        const { voters, learners, votersOutgoing } = here.machine.applied.confState;
        const votes = voters.length === replicas.length && voters.includes(here.id);
        return here.id === planned.replica && votes && learners.length + votersOutgoing.length === 0;
      });
    });
  }
}
