import { type Argv, Failure, showReply } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Program } from "../transactions/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { Violation } from "../world/index.ts";
import { ORDINARY, type Stage } from "./stage.ts";

export const FOLLOWER_FENCED = "a follower overwrites no client's write";
export const EXPIRY_RESUMED = "an opened standby expires keys";

const CHECKPOINT = "sherd-copy:checkpoint:standby";
/** The follower and the clients write these keys, which are in different shards. */
const KEYS = ["contested{a}", "contested{b}"] as const;
const CHECKS_PER_OPENING = 20;
/** Each of these puts a standby whose follower runs into the state in which it is opened. */
const LAST_COMMANDS: readonly (readonly Argv[])[] = [
  [["sherd.standby", "report", "1"]],
  [
    ["sherd.standby", "report", "0"],
    ["sherd.standby", "report", "1", "doubtful"],
  ],
  [["sherd.standby", "fence"]],
];

/** Opens a current, a partly loaded and a fenced standby under its follower. Returns the number of checked writes. */
export function playOpenings(stage: Stage): number {
  return LAST_COMMANDS.reduce((sum, commands) => sum + new Opening(stage).play(commands), 0);
}

class Opening {
  readonly #stage: Stage;
  #commits = 0;
  #checked = 0;
  #isOver = false;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  play(lastCommands: readonly Argv[]): number {
    const stage = this.#stage;
    stage.settle();
    stage.ask(["sherd.standby", "begin"]);
    stage.ask(["flushall"]);
    stage.ask(["sherd.expiry", "suspend"]);
    stage.ask(["set", CHECKPOINT, "0"]);
    stage.ask(["sherd.standby", "report", "1"]);
    const follower = this.#start("follower", [["sherd.standby", "writer"]], stage.hosts, () => this.#follow());
    stage.waitFor("the follower's commits", () => this.#commits >= 3);
    const clients = stage.hosts.map((host) =>
      this.#start(`client-${host.name}`, ORDINARY, [host], () => this.#write()),
    );
    for (const command of lastCommands) stage.ask(command);
    stage.world.after(stage.random.between(0, 250), () => stage.injectFault());
    stage.ask(["config", "set", "read-only", "no"], ORDINARY);
    stage.waitFor("writes to the opened standby", () => this.#checked >= CHECKS_PER_OPENING);
    this.#isOver = true;
    awaitRunners(stage.world, [follower, ...clients]);
    return this.#checked;
  }

  #start(name: string, setup: readonly Argv[], hosts: readonly SimHost[], next: () => Program): ProgramRunner {
    const { world, random } = this.#stage;
    const runner = new ProgramRunner(world, { name, setup, next }, () => hosts);
    const again = (): void => {
      if (this.#isOver) runner.disconnect();
      else runner.run(() => world.after(random.between(0, 40), again));
    };
    again();
    return runner;
  }

  *#follow(): Program {
    const found = (yield { commands: [["unwatch"], ["watch", CHECKPOINT], ["get", CHECKPOINT]] }) ?? [];
    if (found.length < 3 || found.some(({ reply }) => reply === null || reply instanceof Failure)) return;
    const writes = [...KEYS, CHECKPOINT].map((key) => ["set", key, "follower"]);
    const commands = [["multi"], ...writes, ["exec"]];
    const received = yield { commands, continues: true };
    if (Array.isArray(received?.[commands.length - 1]?.reply)) this.#commits += 1;
  }

  /** The checks begin with the first write that any node admits, which may be before the operator has a reply. */
  *#write(): Program {
    const key = this.#stage.random.pick(KEYS);
    if ((yield { commands: [["set", key, "client"]] })?.[0]?.reply !== "OK") return;
    const [suspended, value] =
      (yield {
        commands: [
          ["sherd.expiry", "status"],
          ["get", key],
        ],
      }) ?? [];
    if (suspended === undefined || value === undefined) return;
    if (suspended.reply instanceof Failure || value.reply instanceof Failure) return;
    if ((suspended.reply as unknown[]).length > 0)
      throw new Violation(EXPIRY_RESUMED, `expiry is suspended in ${showReply(suspended.reply)} after a write`);
    if (value.reply !== "client") throw new Violation(FOLLOWER_FENCED, `${key} is ${showReply(value.reply)}`);
    this.#checked += 1;
  }
}
