import { type NodeId, REQUEST_MS_MAX } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  type ErrorReply,
  err,
  errorReply,
  type FinalReply,
  OK,
  Outcome,
  type Reply,
} from "../../execution/commands/index.ts";
import {
  type ChangeComparison,
  type ClusterMap,
  type ClusterSettings,
  type CurrentMap,
  clusterSettingsOf,
  comparisonOf,
  coordinatorOf,
  MAP_CONFLICT,
  type MapEdit,
  type MembersChange,
  MembershipDraft,
  type ParameterValues,
  planReshard,
  type ReshardOrder,
  type SettingsChange,
  type SlotMove,
  unsetSafeSettings,
  wereSetAfter,
} from "../../replication/cluster/index.ts";

/** The maximum number of changes that can be pending on one node. */
const PENDING_CHANGES_MAX = 64;

/**
 * Applies a change to the draft, or returns the reason why it is not possible. The function is called again after a
 * conflict with a concurrent change, so it must not fail if its change has already been made.
 */
export type ChangeMembers = (draft: MembershipDraft) => string | undefined;

export interface ReshardRequest {
  readonly order: ReshardOrder;
  /** The rate limit. A request that repeats the running one without this field keeps the current limit. */
  readonly bytesPerSecond?: number | undefined;
  /** Only plan the moves. */
  readonly isDryRun?: boolean;
}

export interface ParametersChange {
  readonly values: ParameterValues;
  /** Whether the format level allows the change yet. The caller expects that level, so the change waits for it. */
  mayBeStored(): boolean;
}

/** If the reply is OK, `moves` has the ranges that are still to move. */
export type ReshardCompletion = (reply: Reply, moves: readonly SlotMove[]) => void;

/** Receives the reply to a proposal. `retried` is called if it is sent again, and may already have been applied. */
interface ProposalListener {
  readonly complete: (reply: Reply) => void;
  readonly retried: () => void;
}

/** The connection to the meta group. */
export interface MetaGroupClient {
  /** Reads the version of the map. The read is linearizable. */
  askVersion(complete: (reply: Reply) => void): void;
  propose(change: MembersChange, listener: ProposalListener): void;
  proposeEdit(edit: MapEdit, listener: ProposalListener): void;
  /** Fetches the map if the local copy is older than this version. */
  wantMap(version: number): void;
}

/**
 * Computes a change from the current map. Returns a function that proposes the change, or the final reply if the change
 * is unnecessary or impossible, or undefined if it is to be computed again later.
 */
type Plan = (map: ClusterMap) => Reply | ((listener: ProposalListener) => void) | undefined;

interface PendingChange {
  plan: Plan;
  /** If true, a committed change completes only when the local map includes it. */
  readonly awaitsResult: boolean;
  readonly complete: (reply: FinalReply) => void;
  readonly outcome: Outcome;
  readonly untilMs: number;
  /** The map version that must be available locally before the next attempt. Undefined while a reply is outstanding. */
  awaitedVersion: number | undefined;
}

const TOO_MANY: ErrorReply = err(
  `${PENDING_CHANGES_MAX} changes of the cluster map are already pending on this node; try again later`,
);
const UNKNOWN: ErrorReply = errorReply(
  "INDETERMINATE",
  "the change of the cluster map was not confirmed and may or may not take effect; check the result before you repeat it",
);

/**
 * Runs an operator's changes of the membership, the settings and the shards, with optimistic concurrency control:
 *
 * 1. Ask the meta group for the version of the map, and wait until the local map has that version. An older map could
 *    wrongly show the change as unnecessary or impossible.
 * 2. Compute the change from the local map, and propose it as a compare-and-set.
 * 3. If another change came first, wait for the newer map and repeat step 2.
 *
 * A change takes effect at most once. If a reply was lost, the change that came first may have been this one, and a
 * second proposal could undo a later change. It then succeeds if the newer map needs no edit, and is INDETERMINATE
 * otherwise.
 */
export class OperatorChanges {
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #map: CurrentMap;
  readonly #metaGroup: MetaGroupClient;
  #pending: readonly PendingChange[] = [];

  constructor(env: Pick<Env, "monotonicMs">, map: CurrentMap, metaGroup: MetaGroupClient) {
    this.#env = env;
    this.#map = map;
    this.#metaGroup = metaGroup;
  }

  /** Completes with OK or an error, within REQUEST_MS_MAX. */
  change(make: ChangeMembers, complete: (reply: Reply) => void): void {
    const plan: Plan = (map) => {
      const draft = new MembershipDraft(map);
      const problem = make(draft);
      const { change } = draft;
      if (problem !== undefined) return err(problem);
      return change === undefined ? OK : (on) => this.#metaGroup.propose(change, on);
    };
    this.#start(plan, false, complete);
  }

  /** Completes with OK once this node's map has the settings, or with an error, within REQUEST_MS_MAX. */
  changeSettings(change: SettingsChange, complete: (reply: Reply) => void, parameters?: ParametersChange): void {
    let firstVersion: number | undefined;
    const plan: Plan = (map) => {
      if (parameters !== undefined && !parameters.mayBeStored()) return undefined;
      firstVersion ??= map.version;
      // A parameter is set again even if it has the value, because single nodes may have replaced that since.
      const hasParameters = wereSetAfter(map.parameters, parameters?.values ?? {}, firstVersion);
      const current = clusterSettingsOf(map);
      const settings = typeof change === "function" ? change(current) : change;
      const fields = Object.keys(settings) as (keyof ClusterSettings)[];
      // An operator's choice is stored even if it is the present value, or the upgrade would replace it.
      const unset = unsetSafeSettings(map);
      if (hasParameters && fields.every((field) => settings[field] === current[field] && !(field in unset))) return OK;
      return (on) =>
        this.#metaGroup.proposeEdit({ expected: map.version, settings, parameters: parameters?.values }, on);
    };
    this.#startEdit(plan, complete);
  }

  /** Completes like `changeSettings`. A backup that is older than the recorded one changes nothing. */
  recordBackup(atMs: number, complete: (reply: Reply) => void): void {
    const plan: Plan = (map) => {
      if (atMs <= (map.lastBackupAtMs ?? 0)) return OK;
      return (on) => this.#metaGroup.proposeEdit({ expected: map.version, lastBackupAtMs: atMs }, on);
    };
    this.#startEdit(plan, complete);
  }

  /** Completes with OK once this node's map has the resharding plan, or with an error, within REQUEST_MS_MAX. */
  reshard(request: ReshardRequest, isUp: (node: NodeId) => boolean, complete: ReshardCompletion): void {
    let moves: readonly SlotMove[] = [];
    const plan: Plan = (map) => {
      const proposal = planReshard(map, request.order, isUp, request.bytesPerSecond);
      if (typeof proposal === "string") return err(proposal);
      const { edit } = proposal;
      moves = proposal.moves;
      return edit === undefined || request.isDryRun === true ? OK : (on) => this.#metaGroup.proposeEdit(edit, on);
    };
    this.#startEdit(plan, (reply) => complete(reply, moves));
  }

  /** Completes like `changeSettings`. `make` returns the edit, the reason why it is refused, or undefined if it is made. */
  edit(make: (map: ClusterMap) => MapEdit | string | undefined, complete: (reply: Reply) => void): void {
    const plan: Plan = (map) => {
      const edit = make(map);
      if (typeof edit === "string") return err(edit);
      return edit === undefined ? OK : (done) => this.#metaGroup.proposeEdit(edit, done);
    };
    this.#startEdit(plan, complete);
  }

  /** Completes like `changeSettings`. */
  changeComparison(change: ChangeComparison, complete: (reply: Reply) => void): void {
    const plan: Plan = (map) => {
      const comparison = change(comparisonOf(map), map.version);
      if (comparison === comparisonOf(map)) return OK;
      return (done) => this.#metaGroup.proposeEdit({ expected: map.version, comparison }, done);
    };
    this.#startEdit(plan, complete);
  }

  cancelReshard(complete: (reply: Reply) => void): void {
    const plan: Plan = ({ reshard, version }) =>
      reshard === undefined ? OK : (on) => this.#metaGroup.proposeEdit({ expected: version, reshard: null }, on);
    this.#startEdit(plan, complete);
  }

  /** Only a map with a coordinator can hold the edited fields, so an edit waits for that. */
  #startEdit(plan: Plan, complete: (reply: Reply) => void): void {
    this.#start((map) => (coordinatorOf(map) === undefined ? undefined : plan(map)), true, complete);
  }

  #start(plan: Plan, awaitsResult: boolean, complete: (reply: Reply) => void): void {
    if (this.#pending.length >= PENDING_CHANGES_MAX) return complete(TOO_MANY);
    const untilMs = this.#env.monotonicMs() + REQUEST_MS_MAX;
    const outcome = new Outcome("write");
    const pending: PendingChange = { plan, awaitsResult, complete, outcome, untilMs, awaitedVersion: undefined };
    this.#pending = [...this.#pending, pending];
    this.#metaGroup.askVersion((reply) => {
      if (reply.type === "integer") this.#waitForVersion(pending, Number(reply.value));
      else this.#finish(pending, reply);
    });
  }

  /** Times out overdue changes, and attempts those whose awaited map version has arrived. */
  retry(): void {
    const nowMs = this.#env.monotonicMs();
    for (const pending of this.#pending) {
      if (nowMs >= pending.untilMs) this.#finish(pending, UNKNOWN);
      else if (pending.awaitedVersion !== undefined && this.#map.current.version >= pending.awaitedVersion)
        this.#attempt(pending);
    }
  }

  #waitForVersion(pending: PendingChange, version: number): void {
    pending.awaitedVersion = version;
    this.#metaGroup.wantMap(version);
    this.retry();
  }

  #attempt(pending: PendingChange): void {
    pending.awaitedVersion = undefined;
    const plan = pending.plan(this.#map.current);
    if (plan === undefined) {
      pending.awaitedVersion = this.#map.current.version;
      return;
    }
    if (typeof plan !== "function") return this.#finish(pending, plan);
    if (pending.outcome.mayHaveTakenEffect) return this.#finish(pending, UNKNOWN);
    const complete = (reply: Reply): void => {
      pending.outcome.onReply(reply);
      if (reply.type === "error" && reply.kind === MAP_CONFLICT) this.#waitForVersion(pending, Number(reply.text));
      // The proposal may have reached a leader that has failed since, and the next leader may still commit it.
      else if (reply.type === "error" && reply.kind === "CLUSTERDOWN") this.#finish(pending, UNKNOWN);
      else if (reply.type === "integer" && pending.awaitsResult) {
        // The change is committed. The next attempt, which runs when the local map has it, only replies.
        pending.plan = () => OK;
        this.#waitForVersion(pending, Number(reply.value));
      } else this.#finish(pending, reply.type === "error" ? reply : OK);
    };
    pending.outcome.onSent();
    plan({ complete, retried: () => pending.outcome.onSent() });
  }

  #finish(pending: PendingChange, reply: Reply): void {
    if (!this.#pending.includes(pending)) return;
    this.#pending = this.#pending.filter((other) => other !== pending);
    pending.complete(pending.outcome.finalReply(reply, UNKNOWN));
  }
}
