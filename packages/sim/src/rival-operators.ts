import type { NodeId } from "sherd/core/base";
import { addToken, drainNode, type MembershipDraft, undrainNode } from "sherd/core/replication/cluster";
import type { SimHost } from "./node/index.ts";
import { Operator } from "./operator.ts";
import { type Random, Violation, type World } from "./world/index.ts";

const RIVALS = 3;
/** The time between two rounds. In each round, every operator requests a change. */
const ROUND_MS = [300, 2_500] as const;
/** The changes of one round start within this time. */
const SPREAD_MS = 3;
/** The probability that an operator drains a node, or fills the node that it drained. */
const MOVE_PROBABILITY = 0.3;

/**
 * Operators that change the membership concurrently through random nodes, competing with each other, with `Members` and
 * with the cluster's controller. They drain nodes, fill them again, and issue join tokens.
 */
export class RivalOperators {
  readonly #world: World;
  readonly #random: Random;
  readonly #rivals: readonly Rival[];
  #over = false;

  constructor(world: World, hosts: () => readonly SimHost[]) {
    this.#world = world;
    this.#random = world.random.stream("rival operators");
    this.#rivals = Array.from({ length: RIVALS }, (_, at) => new Rival(`rival ${at + 1}`, world, hosts));
  }

  start(): void {
    this.#world.after(this.#random.between(...ROUND_MS), () => {
      if (this.#over) return;
      for (const rival of this.#rivals) this.#world.after(this.#random.between(0, SPREAD_MS), () => rival.step());
      this.start();
    });
  }

  /** Makes each operator fill the node that it drained, and then stop. */
  end(): void {
    this.#over = true;
    for (const rival of this.#rivals) rival.end();
  }

  /** Whether all their changes are acknowledged and no node is drained. */
  get isIdle(): boolean {
    return this.#rivals.every(({ isIdle }) => isIdle);
  }
}

/**
 * One operator, which requests one change at a time. Each change also stores its sequence number as the expiry time of
 * the operator's own join token. This makes a late retry harmless, and lets the next change detect that the previous
 * one was lost.
 */
class Rival {
  readonly #name: string;
  readonly #random: Random;
  readonly #hosts: () => readonly SimHost[];
  readonly #operator: Operator;
  #acknowledged = 0;
  #busy = false;
  #over = false;
  #drained: NodeId | undefined;

  constructor(name: string, world: World, hosts: () => readonly SimHost[]) {
    this.#name = name;
    this.#random = world.random.stream(name);
    this.#hosts = hosts;
    this.#operator = new Operator(world, this.#random, hosts);
  }

  get isIdle(): boolean {
    return !this.#busy && this.#drained === undefined;
  }

  step(): void {
    if (this.#busy || this.#over) return;
    if (!this.#random.chance(MOVE_PROBABILITY)) this.#change("token", () => {});
    else if (this.#drained === undefined) this.#drain(this.#random.pick(this.#hosts()));
    else this.#fill(this.#drained);
  }

  end(): void {
    this.#over = true;
    if (!this.#busy && this.#drained !== undefined) this.#fill(this.#drained);
  }

  /** Drains a node. If too few nodes would remain, the cluster refuses and only the token changes. */
  #drain({ name, info: { id } }: SimHost): void {
    this.#drained = id;
    this.#change(`drain ${name}`, (draft) => {
      const node = draft.map.nodes.get(id);
      if (node !== undefined && whyLeaving(draft, id) === undefined) drainNode(draft, node.name, "drained");
    });
  }

  #fill(id: NodeId): void {
    this.#drained = undefined;
    this.#change(`fill ${id}`, (draft) => {
      const node = draft.map.nodes.get(id);
      if (node !== undefined && whyLeaving(draft, id) === "drained") undrainNode(draft, node.name);
    });
  }

  #change(what: string, change: (draft: MembershipDraft) => void): void {
    const number = this.#acknowledged + 1;
    const make = (draft: MembershipDraft): undefined => {
      const found = draft.membership.tokens.find(({ hash }) => hash === this.#name)?.untilMs ?? 0;
      if (found < number - 1) {
        const detail = `change ${number - 1} of ${this.#name} was acknowledged, and map ${draft.map.version} has change ${found}`;
        throw new Violation("an acknowledged membership change is not lost", detail);
      }
      if (found >= number) return;
      change(draft);
      addToken(draft, { hash: this.#name, untilMs: number }, 0);
    };
    this.#busy = true;
    this.#operator.say(`${what} by ${this.#name}`, make, () => {
      this.#acknowledged = number;
      this.#busy = false;
      if (this.#over) this.end();
    });
  }
}

const whyLeaving = ({ membership }: MembershipDraft, id: NodeId): string | undefined =>
  membership.leaving.find(({ node }) => node === id)?.why;
