import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ClientError } from "@sherd/client";
import { type Command, InvalidArgumentError, Option } from "commander";
import { clusterId, SherdError } from "../../core/base/index.ts";
import type { RecoveryOutcome, RecoveryStep } from "../../core/replication/recovery/index.ts";
import type { NodeSummary } from "../../daemon/status-summary.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { confirm } from "../confirm.ts";
import { runSubcommand } from "../exit.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "../status.ts";
import { expandMachines } from "./machine-nodes.ts";
import { sendClusterCommand } from "./members.ts";
import { describeOutcome, describePlan } from "./recover-text.ts";

interface RecoverOptions extends StatusOptions {
  readonly lost?: readonly string[];
  readonly yes?: true;
  readonly cancel?: true;
  readonly timeout: number;
}

type Answer = Awaited<ReturnType<typeof sendClusterCommand>>;

const POLL_MS = 200;
/**
 * A node that has just started delays commands for 3 s. A node that the recovery has halted may have to read its whole
 * log.
 */
const REPLY_MS_MAX = 30_000;
const NOTICE_MS = 5_000;

export function registerRecover(cluster: Command): void {
  addStatusOptions(cluster.command("recover"))
    .description("bring the cluster back after a shard has lost its quorum for good; writes may be lost")
    .option("--lost <names>", "the nodes or machines that will never return, separated by commas", parseNames)
    .option("--yes", "carry out the plan without asking")
    .addOption(new Option("--cancel", "resume the nodes that an interrupted recovery has halted").conflicts("lost"))
    .option("--timeout <seconds>", "how long to wait for the nodes", parseSeconds, 300)
    .action((options: RecoverOptions) => runSubcommand(() => recover(options)));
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

async function recover(options: RecoverOptions): Promise<ExitCode> {
  if (options.cancel !== true && options.lost === undefined) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "--lost must name the lost nodes, which `sherd status` shows as unreachable.",
    );
  }
  const { recoverCluster } = await import("../../core/replication/recovery/index.ts");
  const status = await clusterStatus(options);
  const lost = options.lost === undefined ? "cancel" : expandMachines(status, options.lost);
  const reachable = status.nodes.filter(({ state }) => state !== "unreachable");
  const operator = new Operator(options, reachable);
  const steps = recoverCluster({ reachable, lost, newId: clusterId(randomBytes(20).toString("hex")) });
  for (;;) {
    const step = steps.next();
    if (step.done === true) return report(step.value);
    await operator.carryOut(step.value);
  }
}

function report(outcome: RecoveryOutcome): ExitCode {
  const isDone = outcome.kind === "recovered" || outcome.kind === "cancelled" || outcome.kind === "unneeded";
  (isDone ? process.stdout : process.stderr).write(`${describeOutcome(outcome)}\n`);
  if (isDone) return EXIT.ok;
  return outcome.kind === "interrupted" ? EXIT.error : EXIT.no;
}

/** Carries out the steps of the procedure over RESP and the terminal. */
class Operator {
  readonly #options: RecoverOptions;
  readonly #nodes: readonly NodeSummary[];
  /** The time that the operator takes to answer does not count towards the timeout. */
  #sinceMs: number = performance.now();
  #noticedMs: number = performance.now();

  constructor(options: RecoverOptions, nodes: readonly NodeSummary[]) {
    this.#options = options;
    this.#nodes = nodes;
  }

  async carryOut(step: RecoveryStep): Promise<void> {
    if (step.kind === "send") {
      const nodes = step.to.map(({ id }) => this.#nodes.find((node) => node.id === id) as NodeSummary);
      step.result = await Promise.all(nodes.map((node) => this.#send(node, step.args)));
    } else if (step.kind === "confirm") {
      process.stdout.write(describePlan(step.plan));
      step.result = this.#options.yes === true || (await confirm("recover"));
      this.#sinceMs = performance.now();
      this.#noticedMs = this.#sinceMs;
    } else step.result = await this.#wait(step.reason);
  }

  async #send(node: NodeSummary, args: readonly string[]): Promise<Answer> {
    const late = sleep(REPLY_MS_MAX, { refusal: `no reply within ${REPLY_MS_MAX / 1_000} s` }, { ref: false });
    try {
      const answer = await Promise.race([sendClusterCommand(node, this.#options, ["RECOVER", ...args]), late]);
      const isOld = "refusal" in answer && /^unknown subcommand/i.test(answer.refusal);
      return isOld ? { refusal: "it runs an older version of sherd. Restart it with this version" } : answer;
    } catch (error) {
      const isUnreachable = error instanceof SherdError && error.code === "SHERD_UNREACHABLE";
      if (isUnreachable) return { refusal: error.detail.replace(/\.$/, "") };
      if (error instanceof ClientError) return { refusal: error.message.replace(/\.$/, "") };
      throw error;
    }
  }

  async #wait(reason: string): Promise<boolean> {
    const nowMs = performance.now();
    if (nowMs - this.#noticedMs >= NOTICE_MS) {
      this.#noticedMs = nowMs;
      process.stderr.write(`${reason}\n`);
    }
    await sleep(POLL_MS);
    return nowMs - this.#sinceMs < this.#options.timeout * 1_000;
  }
}
