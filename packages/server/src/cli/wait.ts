import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import type { ClusterStatus } from "../daemon/status-summary.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { integerIn } from "./options.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "./status.ts";

interface WaitOptions extends StatusOptions {
  readonly ready?: boolean;
  readonly timeout: number;
}

/** Between two looks. */
const POLL_MS = 500;
const TIMEOUT_S = 300;
const TIMEOUT_S_MAX = 86_400;

export function register(program: Command): void {
  addStatusOptions(program.command("wait"))
    .description("wait until every shard has a leader; exit code 1 when that takes too long")
    .option("--ready", "and until every node is ready and no replica moves: then the next node may be restarted")
    .option("--timeout <seconds>", "wait at most so long", integerIn(1, TIMEOUT_S_MAX), TIMEOUT_S)
    .action((options: WaitOptions) => runSubcommand(() => wait(options)));
}

async function wait(options: WaitOptions): Promise<ExitCode> {
  const untilMs = performance.now() + options.timeout * 1_000;
  let waitedFor = "";
  for (;;) {
    const missing = await whatIsMissing(options);
    if (missing.length === 0) {
      process.stdout.write(`${options.ready === true ? "Every node is ready." : "Every shard has a leader."}\n`);
      return EXIT.ok;
    }
    if (performance.now() >= untilMs) {
      process.stderr.write(
        `Not within ${options.timeout} s:\n${missing.map(({ who, why }) => `${who}: ${why}\n`).join("")}`,
      );
      return EXIT.no;
    }
    // The reasons hold numbers that change at every look.
    const names = [...new Set(missing.map(({ who }) => who))].join(", ");
    if (names !== waitedFor) process.stderr.write(`Waiting for ${names}\n`);
    waitedFor = names;
    await sleep(POLL_MS);
  }
}

interface Missing {
  readonly who: string;
  readonly why: string;
}

async function whatIsMissing(options: WaitOptions): Promise<Missing[]> {
  let status: ClusterStatus;
  try {
    status = await clusterStatus(options);
  } catch (error) {
    // It may be the node that has just been restarted. What else is wrong, time does not mend.
    if (!(error instanceof SherdError) || error.code !== "SHERD_UNREACHABLE") throw error;
    return [{ who: `${options.host}:${options.httpPort}`, why: error.detail }];
  }
  const unready = status.nodes.filter(({ state }) => state !== "ready");
  if (options.ready === true && unready.length > 0) {
    return unready.flatMap(({ name: who, problems }) =>
      problems.filter((problem) => problem.unready).map(({ text }) => ({ who, why: text })),
    );
  }
  if (options.ready === true && status.ok && status.rebalancing) {
    return [{ who: "the rebalancing", why: "replicas are still being moved between nodes" }];
  }
  return status.groups
    .filter(({ leader }) => leader === undefined)
    .map(({ group, slots }) => ({
      who: slots.length === 0 ? "the cluster map" : `shard ${group}`,
      why: "has no leader among the nodes that answer",
    }));
}
