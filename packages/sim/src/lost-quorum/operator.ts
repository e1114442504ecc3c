import { clusterId, latin1, type NodeId } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import {
  type RecoveryOutcome,
  type RecoveryPlan,
  type RecoveryStep,
  recoverCluster,
} from "sherd/core/replication/recovery";
import type { SimHost } from "../node/index.ts";
import { ClientConnection } from "../workload/connection.ts";
import { encode } from "../workload/requester.ts";
import { type Random, Violation, type World } from "../world/index.ts";

const POLL_MS = 200;
const REPLY_MS_MAX = 5_000;
/** The operator gives up a run of the command after this time, and all runs after the longer one. */
const COMMAND_MS_MAX = 20_000;
const RECOVERY_MS_MAX = 120_000;
/** The first runs of the command are disturbed. Each of their steps is the last, or crashes a survivor, with these probabilities. */
const DISTURBED_RUNS_MAX = 3;
const INTERRUPT_PROBABILITY = 0.15;
const CRASH_PROBABILITY = 0.12;
const CANCEL_PROBABILITY = 0.25;

type Answer = NonNullable<(RecoveryStep & { kind: "send" })["result"]>[number];

/** Runs `sherd cluster recover` over the nodes' RESP ports until it succeeds. */
export class RecoveryOperator {
  /** The plan that the operator has confirmed last. */
  plan: RecoveryPlan | undefined;
  readonly #world: World;
  readonly #random: Random;
  readonly #survivors: readonly SimHost[];

  constructor(world: World, survivors: readonly SimHost[]) {
    this.#world = world;
    this.#random = world.random.stream("recovery");
    this.#survivors = survivors;
  }

  recover(lost: readonly string[]): void {
    const world = this.#world;
    const untilMs = world.nowMs + RECOVERY_MS_MAX;
    let outcome: RecoveryOutcome | undefined;
    for (let disturbed = this.#random.below(DISTURBED_RUNS_MAX + 1); world.nowMs < untilMs; disturbed -= 1) {
      outcome = this.#runCommand(lost, disturbed > 0);
      world.trace.event(
        `operator: ${outcome?.kind ?? "killed"} ${outcome && "reason" in outcome ? outcome.reason : ""}`,
      );
      world.coverage.count(`recover: ${outcome?.kind ?? "killed"}`);
      if (outcome?.kind === "recovered" || outcome?.kind === "unneeded") return;
      if (disturbed > 0 && this.#random.chance(CANCEL_PROBABILITY))
        world.coverage.count(`recover --cancel: ${this.#runCommand("cancel", true)?.kind ?? "killed"}`);
      world.runFor(this.#random.between(0, 1_000));
    }
    throw new Violation("a recovery ends", `not within ${RECOVERY_MS_MAX} ms: ${JSON.stringify(outcome)}`);
  }

  /** Returns undefined if the command was killed. */
  #runCommand(lost: readonly string[] | "cancel", isDisturbed: boolean): RecoveryOutcome | undefined {
    const [world, random] = [this.#world, this.#random];
    const untilMs = world.nowMs + COMMAND_MS_MAX;
    const newId = clusterId(random.u32().toString(16).padStart(40, "f"));
    const steps = recoverCluster({ reachable: this.#survivors.map(({ info }) => info), lost, newId });
    for (let next = steps.next(); ; next = steps.next()) {
      if (next.done === true) return next.value;
      if (isDisturbed && random.chance(INTERRUPT_PROBABILITY)) return undefined;
      if (isDisturbed && random.chance(CRASH_PROBABILITY)) this.#crashSurvivor();
      const step = next.value;
      if (step.kind === "send") {
        // A command that is killed may have reached only some of the nodes.
        const isCut = isDisturbed && step.to.length > 1 && random.chance(INTERRUPT_PROBABILITY);
        step.result = step.to.slice(isCut ? 1 : 0).map(({ id }) => this.#send(id, step.args));
        if (isCut) return undefined;
      } else if (step.kind === "confirm") {
        this.plan = step.plan;
        step.result = true;
      } else {
        world.runFor(POLL_MS);
        step.result = world.nowMs < untilMs;
      }
    }
  }

  #crashSurvivor(): void {
    const random = this.#random;
    const { process } = random.pick(this.#survivors);
    const kind = random.pick(["process", "power"] as const);
    if (random.chance(0.5)) process?.crash(kind);
    else process?.crashAtRequest(1 + random.below(10), kind, random.pick(["disk", "engine", ""]));
  }

  #send(node: NodeId, args: readonly string[]): Answer {
    const world = this.#world;
    const host = this.#survivors.find(({ info }) => info.id === node) as SimHost;
    let answer: Answer | undefined;
    const connection = ClientConnection.open(world, this.#random, host, false, {
      onReply: (reply) => {
        answer = answerOf(reply);
      },
      onBroken: () => {
        answer ??= { refusal: "the connection was closed" };
      },
    });
    if (connection === undefined) return { refusal: "it cannot be reached" };
    connection.send(encode(["cluster", "recover", ...args]));
    world.runFor(REPLY_MS_MAX, () => answer !== undefined);
    connection.close();
    return answer ?? { refusal: "no reply" };
  }
}

function answerOf(reply: Reply): Answer {
  if (reply.type === "error") return { refusal: `${reply.kind} ${reply.text}` };
  return { text: reply.type === "bulk" ? latin1(reply.bytes) : "OK" };
}
