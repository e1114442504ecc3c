import { type ClusterId, type NodeId, utf8 } from "../../base/index.ts";
import { type ClusterMap, encodeMap, membershipOf, type NodeInfo } from "../cluster/index.ts";
import { newestMapOf, planRecovery, type RecoveryPlan } from "./plan.ts";
import { decodeSurvey, type HaltOrder, type NodeSurvey, QUORUM_NOT_LOST, recoveriesOf } from "./survey.ts";

type Peer = Pick<NodeInfo, "id" | "name">;
type Answer = { readonly text: string } | { readonly refusal: string };

/** Something that the caller of `recoverCluster` must do. It sets `result` and then resumes the procedure. */
export type RecoveryStep =
  /**
   * Send `CLUSTER RECOVER` with these arguments to all these nodes. A node that cannot be reached counts as refusing.
   */
  | {
      readonly kind: "send";
      readonly to: readonly Peer[];
      readonly args: readonly string[];
      result?: readonly Answer[];
    }
  /** Show the plan, and ask the operator whether to carry it out. */
  | { readonly kind: "confirm"; readonly plan: RecoveryPlan; result?: boolean }
  /** Wait a moment. The result is false if the caller gives up. */
  | { readonly kind: "wait"; readonly reason: string; result?: boolean };

export type RecoveryOutcome =
  | { readonly kind: "recovered"; readonly map: ClusterMap }
  /**
   * `declined` is the operator's answer, and `unneeded` means that every group has a quorum. No node is left halted.
   */
  | { readonly kind: "declined" | "unneeded" | "cancelled" }
  /** This call has changed nothing. */
  | { readonly kind: "refused"; readonly reason: string }
  /** Nodes may be halted, or still recovering. Another call continues. */
  | { readonly kind: "interrupted"; readonly reason: string };

export interface RecoveryRequest {
  /** The nodes that answer. */
  readonly reachable: readonly Peer[];
  /** The names of the lost nodes, or `cancel` to let halted nodes go on without a recovery. */
  readonly lost: readonly string[] | "cancel";
  /** A random id (see `planRecovery`). */
  readonly newId: ClusterId;
}

type Steps<Result> = Generator<RecoveryStep, Result, void>;

/** Ends the procedure from any depth. */
class Failure extends Error {}

/** A node has refused a command, or could not be reached. */
class Refusal extends Failure {
  readonly node: string;

  constructor(node: string, text: string) {
    super(`${node}: ${text}`);
    this.node = node;
  }
}

/**
 * Recovers a cluster. The procedure surveys the nodes, shows the operator a plan, and halts the nodes. It then plans
 * again from their final state, and hands that plan to one node.
 *
 * It is a generator that yields each action to its caller, so the command line and the simulator share it. It stores
 * nothing, so it may be abandoned at any step and run again.
 */
export function* recoverCluster(request: RecoveryRequest): Steps<RecoveryOutcome> {
  const procedure = new Procedure(request);
  try {
    return yield* procedure.run();
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { kind: procedure.hasBegun ? "interrupted" : "refused", reason: error.message };
  }
}

const isNeeded = ({ groups }: RecoveryPlan): boolean => groups.some(({ kind }) => kind !== "intact");
const isHalted = ({ state }: NodeSurvey): boolean => state === "halted" || state === "halting";
const summaryOf = ({ groups }: RecoveryPlan): string => groups.map(({ group, kind }) => `${group} ${kind}`).join();

class Procedure {
  hasBegun = false;
  readonly #request: RecoveryRequest;
  /** They are sorted, so that concurrent commands hand their plans to the same node, which accepts only one. */
  #nodes: readonly Peer[];

  constructor(request: RecoveryRequest) {
    this.#request = request;
    this.#nodes = [...request.reachable].sort((one, other) => (one.id < other.id ? -1 : 1));
  }

  *run(): Steps<RecoveryOutcome> {
    const { lost } = this.#request;
    const first = yield* this.#survey();
    const newest = newestMapOf(first);
    const { former } = membershipOf(newest);
    this.#nodes = this.#nodes.filter(({ id }) => !former.includes(id));
    let surveys = first.filter(({ self }) => !former.includes(self.id));
    const hasCaughtUp = (one: NodeSurvey): boolean =>
      one.state !== "restarting" && recoveriesOf(one.map) >= recoveriesOf(newest);
    if (!surveys.every(hasCaughtUp)) {
      this.hasBegun = true;
      surveys = yield* this.#await("to restart", hasCaughtUp);
    }
    const isRunning = newest.recovery?.isRunning === true;
    if (lost === "cancel") {
      if (!isRunning || surveys.some(isHalted)) return yield* this.#cancel(surveys, "cancelled");
      throw new Failure("the recovery has been decided, and can no longer be cancelled");
    }
    const plan = this.#plan(surveys, lost);
    if (isNeeded(plan)) return yield* this.#recover(surveys, plan, lost);
    const outcome = yield* this.#cancel(surveys, "unneeded");
    return isRunning ? yield* this.#awaitEnd(recoveriesOf(newest)) : outcome;
  }

  *#recover(surveys: readonly NodeSurvey[], shown: RecoveryPlan, names: readonly string[]): Steps<RecoveryOutcome> {
    for (const { self, connected } of surveys) {
      const alive = shown.lost.find(({ id }) => connected.includes(id));
      if (alive !== undefined) throw new Failure(`${self.name} is connected to ${alive.name}, so that is not lost`);
    }
    if (!(yield* confirm(shown))) return yield* this.#cancel(surveys, "declined");
    this.hasBegun = true;
    const order: HaltOrder = { number: recoveriesOf(shown.map), lost: shown.lost.map(({ id }) => id) };
    yield* this.#halt(order);
    const halted = yield* this.#await("to finish its writes", ({ state }) => state === "halted");
    const plan = this.#plan(halted, names);
    if (!isNeeded(plan)) return yield* this.#cancel(halted, "unneeded");
    if (summaryOf(plan) !== summaryOf(shown) && !(yield* confirm(plan))) return yield* this.#cancel(halted, "declined");
    yield* send(this.#nodes.slice(0, 1), ["APPLY", utf8(encodeMap(plan.map))]);
    return yield* this.#awaitEnd(order.number);
  }

  *#halt(order: HaltOrder): Steps<void> {
    for (;;) {
      try {
        yield* send(this.#nodes, ["HALT", JSON.stringify(order)]);
        return;
      } catch (error) {
        if (!(error instanceof Failure && error.message.endsWith(QUORUM_NOT_LOST))) throw error;
        yield* wait(error.message);
      }
    }
  }

  #plan(surveys: readonly NodeSurvey[], names: readonly string[]): RecoveryPlan {
    const plan = planRecovery(surveys, names, this.#request.newId);
    if (typeof plan === "string") throw new Failure(plan);
    return plan;
  }

  *#awaitEnd(number: number): Steps<RecoveryOutcome> {
    this.hasBegun = true;
    const surveys = yield* this.#await(
      "to restart and to complete the recovery",
      ({ state, map }) => state === "running" && recoveriesOf(map) >= number && map.recovery?.isRunning === false,
    );
    return { kind: "recovered", map: newestMapOf(surveys) };
  }

  /** Cancels the halt node by node, beginning with the only node that could still accept a plan. */
  *#cancel(surveys: readonly NodeSurvey[], kind: "declined" | "unneeded" | "cancelled"): Steps<RecoveryOutcome> {
    const halted = surveys.filter(isHalted);
    if (halted.length === 0) return { kind };
    this.hasBegun = true;
    for (const { self } of halted) yield* send([self], ["CANCEL"]);
    yield* this.#await("to restart", ({ state }) => state === "running");
    return { kind };
  }

  *#survey(): Steps<NodeSurvey[]> {
    return (yield* send(this.#nodes, ["SURVEY"])).map((text, at) => surveyOf((this.#nodes[at] as Peer).id, text));
  }

  /** Surveys the nodes until `isReached` holds for all of them. A node that restarts does not answer for a while. */
  *#await(what: string, isReached: (survey: NodeSurvey) => boolean): Steps<NodeSurvey[]> {
    for (;;) {
      let reason: string;
      let cause: string | undefined;
      try {
        const surveys = yield* this.#survey();
        const late = surveys.find((survey) => !isReached(survey));
        if (late === undefined) return surveys;
        reason = `waiting for ${late.self.name} ${what}`;
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        reason = error instanceof Refusal ? `waiting for ${error.node} ${what}` : error.message;
        cause = error.message;
      }
      yield* wait(reason, cause);
    }
  }
}

function surveyOf(id: NodeId, text: string): NodeSurvey {
  const survey = decodeSurvey(text);
  if (survey.self.id !== id) throw new Failure(`${survey.self.name} answers at the address of another node`);
  return survey;
}

function* send(to: readonly Peer[], args: readonly string[]): Steps<string[]> {
  const step: RecoveryStep = { kind: "send", to, args };
  yield step;
  return (step.result as readonly Answer[]).map((answer, at) => {
    if ("refusal" in answer) throw new Refusal((to[at] as Peer).name, answer.refusal);
    return answer.text;
  });
}

/** `reason` is shown as progress, and `cause` only if the caller gives up. */
function* wait(reason: string, cause: string = reason): Steps<void> {
  const step: RecoveryStep = { kind: "wait", reason };
  yield step;
  if (step.result !== true) throw new Failure(cause);
}

function* confirm(plan: RecoveryPlan): Steps<boolean> {
  const step: RecoveryStep = { kind: "confirm", plan };
  yield step;
  return step.result === true;
}
