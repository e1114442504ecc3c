/** `main.ts SCENARIO DIRECTORY` runs one scenario for `runScenario`. The directory has the certificates. */

import { distantSnapshot, fullLink } from "./bandwidth-scenarios.ts";
import { cutOffNode, operatorFirewall, powerLoss, powerLossUnderPrograms, shardDown } from "./client-scenarios.ts";
import { Lab, type Scenario } from "./lab.ts";
import { brokenLink, closedPeerPort, flappingNode } from "./peer-scenarios.ts";
import { distantNode, droppedLargePackets, lostPackets } from "./poor-link-scenarios.ts";
import { queuesWithShortHangs } from "./queue-hangs.ts";
import { queuesThroughProxy, queuesWithoutProxy } from "./queue-scenarios.ts";
import { firstSentinelFails, firstSentinelFailsWithRoles } from "./sentinel-scenarios.ts";

const SCENARIOS = {
  fullLink,
  distantSnapshot,
  closedPeerPort,
  brokenLink,
  flappingNode,
  powerLoss,
  powerLossUnderPrograms,
  cutOffNode,
  firstSentinelFails,
  firstSentinelFailsWithRoles,
  shardDown,
  operatorFirewall,
  lostPackets,
  droppedLargePackets,
  distantNode,
  queuesThroughProxy,
  queuesWithoutProxy,
  queuesWithShortHangs,
};
export type ScenarioName = keyof typeof SCENARIOS;

/** The program must end itself, because `unshare` ignores SIGTERM. */
const RUN_MS_MAX = 480_000;
const LOG_LINES_SHOWN = 25;

setTimeout(() => {
  throw new Error(`The scenario did not finish in ${RUN_MS_MAX} ms.`);
}, RUN_MS_MAX);
// The first process of a PID namespace has no default action for signals.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const [name, directory] = process.argv.slice(2) as [ScenarioName, string];
const scenario: Scenario = SCENARIOS[name];
const lab = new Lab(directory, scenario);
process.on("uncaughtExceptionMonitor", () => {
  for (const host of lab.hosts) {
    // The lines that name a user only record the workload's commands.
    const lines = lab.cluster
      .log(host)
      .split("\n")
      .filter((line) => !line.includes('"user":'));
    console.error(lines.slice(-LOG_LINES_SHOWN).join("\n"));
  }
});
await lab.start();
await scenario.run(lab);
await lab.cluster.dispose();
process.exit(0);
