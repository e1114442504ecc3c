import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ClientError } from "@sherd/client";
import { type Command, InvalidArgumentError, Option } from "commander";
import { clusterId, SherdError } from "../../core/base/index.ts";
import type { RecoveryOutcome, RecoveryPlan, RecoveryStep } from "../../core/replication/recovery/index.ts";
import type { NodeSummary } from "../../status/status-summary.ts";
import { EXIT } from "../../terminal/exit-codes.ts";
import { writeText } from "../../terminal/output.ts";
import { type AdminClient, type AdminOptions, addAdminOptions, adminClient, type TextAnswer } from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { Poll } from "../admin/poll.ts";
import { confirm } from "../confirm.ts";
import { expandMachines } from "./machine-nodes.ts";
import { describeOutcome, describePlan, planFields } from "./recover-text.ts";

interface RecoverOptions extends AdminOptions {
  readonly lost?: readonly string[];
  readonly yes?: true;
  readonly cancel?: true;
  readonly timeout: number;
}

/**
 * A node that has just started delays commands for 3 s. A node that the recovery has halted may have to read its whole
 * log.
 */
const REPLY_MS_MAX = 30_000;
const NOTICE_MS = 5_000;

export function registerRecover(cluster: Command): void {
  addAdminOptions(cluster.command("recover"))
    .description("bring the cluster back after a shard has lost its quorum for good; writes may be lost")
    .option("--lost <names>", "the nodes or machines that will never return, separated by commas", parseNames)
    .option("--yes", "carry out the plan without asking")
    .addOption(new Option("--cancel", "resume the nodes that an interrupted recovery has halted").conflicts("lost"))
    .option("--timeout <seconds>", "how long to wait for the nodes", parseSeconds, 300)
    .action((options: RecoverOptions) => runAdminCommand(options, () => recover(options)));
}

function parseNames(text: string, earlier: readonly string[] = []): string[] {
  const names = text.split(",").map((name) => name.trim());
  if (names.includes("")) throw new InvalidArgumentError("Expected the names of nodes or machines, such as b,c.");
  return [...earlier, ...names];
}

export function parseSeconds(text: string): number {
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new InvalidArgumentError("Expected a positive number of seconds.");
  return Number(text);
}

async function recover(options: RecoverOptions): Promise<Outcome> {
  if (options.cancel !== true && options.lost === undefined) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "--lost must name the lost nodes, which `sherd status` shows as unreachable.",
    );
  }
  const { recoverCluster } = await import("../../core/replication/recovery/index.ts");
  const client = adminClient(options, "changes");
  const status = await client.status();
  const lost = options.lost === undefined ? "cancel" : expandMachines(status, options.lost);
  const reachable = status.nodes.filter(({ state }) => state !== "unreachable");
  const operator = new Operator(client, options, reachable);
  const steps = recoverCluster({ reachable, lost, newId: clusterId(randomBytes(20).toString("hex")) });
  for (;;) {
    const step = steps.next();
    if (step.done === true) return report(step.value, operator.plan);
    await operator.carryOut(step.value);
  }
}

function report(outcome: RecoveryOutcome, plan: RecoveryPlan | undefined): Outcome {
  const isDone = outcome.kind === "recovered" || outcome.kind === "cancelled" || outcome.kind === "unneeded";
  const emptiedSlots = outcome.kind === "recovered" ? (outcome.map.recovery?.emptied ?? []) : undefined;
  const fields = { ok: isDone, state: outcome.kind, plan: plan && planFields(plan), emptiedSlots };
  if (isDone) return { ...fields, lines: [describeOutcome(outcome)] };
  return {
    ...fields,
    problem: describeOutcome(outcome),
    exitCode: outcome.kind === "interrupted" ? EXIT.error : EXIT.no,
  };
}

/** Carries out the steps of the procedure over RESP and the terminal. */
class Operator {
  /** The plan that was shown last. */
  plan: RecoveryPlan | undefined;
  readonly #client: AdminClient;
  readonly #options: RecoverOptions;
  readonly #nodes: readonly NodeSummary[];
  #poll: Poll;

  constructor(client: AdminClient, options: RecoverOptions, nodes: readonly NodeSummary[]) {
    this.#client = client;
    this.#options = options;
    this.#nodes = nodes;
    this.#poll = this.#newPoll();
  }

  async carryOut(step: RecoveryStep): Promise<void> {
    if (step.kind === "send") {
      const nodes = step.to.map(({ id }) => this.#nodes.find((node) => node.id === id) as NodeSummary);
      step.result = await Promise.all(nodes.map((node) => this.#send(node, step.args)));
    } else if (step.kind === "confirm") {
      this.plan = step.plan;
      writeText(describePlan(step.plan));
      step.result = this.#options.yes === true || (await confirm("recover"));
      // The time that the operator takes to answer does not count towards the timeout.
      this.#poll = this.#newPoll();
    } else {
      this.#poll.notice(step.reason);
      step.result = await this.#poll.next();
    }
  }

  async #send(node: NodeSummary, args: readonly string[]): Promise<TextAnswer> {
    const late = sleep(REPLY_MS_MAX, { refusal: `no reply within ${REPLY_MS_MAX / 1_000} s` }, { ref: false });
    try {
      return await Promise.race([this.#client.callForText(node, ["CLUSTER", "RECOVER", ...args]), late]);
    } catch (error) {
      const isUnreachable = error instanceof SherdError && error.code === "SHERD_UNREACHABLE";
      if (isUnreachable) return { refusal: error.detail.replace(/\.$/, "") };
      if (error instanceof ClientError) return { refusal: error.message.replace(/\.$/, "") };
      throw error;
    }
  }

  #newPoll(): Poll {
    return new Poll({ timeoutMs: 1_000 * this.#options.timeout, noticeIntervalMs: NOTICE_MS });
  }
}
