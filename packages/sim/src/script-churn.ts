import type { Argv } from "./checkers/model/index.ts";
import { Harness } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import { drawProfile } from "./profile.ts";
import type { DriverOptions } from "./run-options.ts";
import type { Program } from "./transactions/index.ts";
import { ProgramRunner } from "./workload/program-runner.ts";
import { Violation, type World } from "./world/index.ts";

export const SCRIPT_CHURN = "script-churn";

const SCRIPTS_MAX = 6;
const ROUNDS = 24;
const SETTLE_MS = 6_000;
const ONLY_UNUSED = "SCRIPT LOAD evicts the unused scripts";

/** Returns the reply to the last command. */
function call(world: World, host: SimHost, ...commands: readonly Argv[]): unknown {
  let reply: unknown;
  function* next(): Program {
    reply = (yield { commands })?.at(-1)?.reply;
  }
  const runner = new ProgramRunner(world, { name: "loader", setup: [["select", "0"]], next }, () => [host]);
  runner.run(() => runner.disconnect());
  world.runFor(SETTLE_MS, () => reply !== undefined);
  return reply;
}

/** A client loads new scripts without end and keeps using its first one, while nodes restart. Returns the number of loads. */
export function playScriptChurn(world: World, { sabotage }: DriverOptions): number {
  const random = world.random.stream(SCRIPT_CHURN);
  const profile = drawProfile(world.random.stream("profile"), SCRIPT_CHURN);
  const sizes = { log: profile.sizes.log, store: profile.sizes.store, loadedScriptsMax: SCRIPTS_MAX };
  const { cluster } = new Harness(world, { ...profile, nodes: 3, shards: 2, sabotage, sizes });
  cluster.start();
  world.runFor(SETTLE_MS);
  const send = (...commands: readonly Argv[]): unknown => call(world, random.pick(cluster.hosts), ...commands);
  const expectReply = (command: Argv, expected: string): void => {
    const reply = String(send(command));
    if (reply !== expected) throw new Violation(ONLY_UNUSED, `${command.join(" ")}: ${reply} instead of ${expected}`);
  };
  const names: string[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const load: Argv = ["script", "load", `return '${round}'`];
    // In a transaction, the coordinator loads the script.
    names.push(String(random.chance(0.5) ? send(load) : send(["multi"], load, ["exec"])));
    const kept = names.map((_, at) => Number(at === 0 || at > names.length - SCRIPTS_MAX));
    expectReply(["script", "exists", ...names], kept.join());
    // The two keys are in different shards.
    for (const key of ["a", "b"]) expectReply(["evalsha", names[0] as string, "1", key], "0");
    if (!random.chance(0.25)) continue;
    const host = random.pick(cluster.hosts);
    host.process?.run(() => host.store?.flush(() => undefined));
    world.runFor(random.between(0, 200));
    host.process?.crash("process");
    world.runFor(200);
    if (!host.alive) host.start();
    world.runFor(SETTLE_MS);
  }
  return ROUNDS;
}
