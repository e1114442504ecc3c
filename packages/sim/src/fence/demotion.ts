import { ScriptedClient } from "../cut-off/index.ts";
import type { SimHost } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import { ORDINARY, type Stage } from "./stage.ts";

export const SENDS_AWAY = "a demoted cluster sends its clients away";
export const NAMES_OTHER_SITE = "a demoted cluster names the other site";
const CLOSES_ONCE = "a demotion closes connections only once, and not those of a switch";
const ANNOUNCES = "an opened cluster announces its master";

/** The nodes of the other site, as the first demotion and the later ones give them. */
const FIRST_SITE = ["b1 6379", "b2 6379"];
const SECOND_SITE = ["c1 6379", "c2 6380", "c3 6381"];
const demotionFor = (site: readonly string[]): string => `sherd.standby demote nodes ${site.join(" ")}`;
const ASK_SENTINEL = "sentinel get-master-addr-by-name mymaster";
const SUBSCRIBE = "subscribe +switch-master";

function check(invariant: string, clients: readonly ScriptedClient[], holds: (one: ScriptedClient) => boolean): void {
  const wrong = clients.find((client) => !holds(client));
  if (wrong !== undefined) throw new Violation(invariant, wrong.history);
}

/** Demotes a writable cluster twice, once under a fault and once while a node is down, and opens it again. */
export function playDemotions(stage: Stage): void {
  stage.settle();
  const blocked = stage.hosts.map((host) => new ScriptedClient(stage.world, host).send("xread block 0 streams s $"));
  stage.ask(["sherd.standby", "fence"]);
  demoteUnderFault(stage, blocked);
  demoteWithoutNode(stage, stage.random.pick(stage.hosts));
  stage.restartAll();
  stage.settle();
  checkLooksDemoted(stage, SECOND_SITE);
  open(stage);
}

/** Gives each host a client, and waits for the replies to its commands. */
function connect(
  stage: Stage,
  hosts: readonly SimHost[],
  lines: readonly string[],
  redirect = false,
): ScriptedClient[] {
  const clients = hosts.map((host) => new ScriptedClient(stage.world, host, redirect).send(...lines));
  stage.waitFor(lines.join("; "), () => clients.every(({ replies }) => replies.length >= lines.length));
  return clients;
}

const connectApplications = (stage: Stage, hosts: readonly SimHost[]): ScriptedClient[] => [
  ...connect(stage, hosts, ["ping"]),
  ...connect(stage, hosts, ["ping"], true),
  ...connect(stage, hosts, [SUBSCRIBE]),
];

function demoteUnderFault(stage: Stage, blocked: readonly ScriptedClient[]): void {
  const clients = [...blocked, ...connectApplications(stage, stage.hosts)];
  stage.world.after(stage.random.between(0, 30), () => stage.injectFault());
  stage.ask(demotionFor(FIRST_SITE).split(" "));
  stage.settle();
  check(SENDS_AWAY, clients, ({ isClosed }) => isClosed);
  checkLooksDemoted(stage, FIRST_SITE);
}

function demoteWithoutNode(stage: Stage, absent: SimHost): void {
  const hosts = stage.hosts.filter((host) => host !== absent);
  absent.process?.crash("power");
  stage.settle();
  const clients = connectApplications(stage, hosts);
  const listeners = connect(stage, hosts, ["subscribe +reset-master"]);
  const kept = [...connect(stage, hosts, ["sherd.standby writer"]), ...connect(stage, hosts, ["sherd.archive map"])];
  const caller = connect(stage, [stage.random.pick(hosts)], [demotionFor(SECOND_SITE)]);
  check(SENDS_AWAY, caller, ({ replies }) => replies[0] === "simple");
  stage.settle();
  check(SENDS_AWAY, clients, ({ isClosed }) => isClosed);
  check(NAMES_OTHER_SITE, listeners, ({ replies }) => replies[1]?.startsWith("message +reset-master") === true);
  kept.push(...caller, ...connectApplications(stage, hosts));
  absent.start();
  stage.ask(["sherd.standby", "begin"]);
  stage.ask(["sherd.standby", "report", "1"]);
  stage.settle();
  check(CLOSES_ONCE, kept, ({ isClosed }) => !isClosed);
  checkLooksDemoted(stage, SECOND_SITE);
}

function checkLooksDemoted(stage: Stage, site: readonly string[]): void {
  const lines = ["role", ...site.map(() => ASK_SENTINEL)];
  const clients = [false, true].flatMap((redirect) => connect(stage, stage.hosts, lines, redirect));
  check(SENDS_AWAY, clients, ({ replies: [role] }) => role?.startsWith("slave") === true);
  check(NAMES_OTHER_SITE, clients, ({ replies }) => site.every((address) => replies.includes(address)));
}

function open(stage: Stage): void {
  const subscribers = connect(stage, stage.hosts, [SUBSCRIBE]);
  stage.ask(["config", "set", "read-only", "no"], ORDINARY);
  stage.settle();
  check(ANNOUNCES, subscribers, ({ replies }) => replies[1]?.startsWith("message +switch-master mymaster") === true);
  const clients = connect(stage, stage.hosts, [ASK_SENTINEL, "role"]);
  const own = stage.hosts.map(({ info: { addresses } }) => `${addresses.host} ${addresses.respPort}`);
  check(
    ANNOUNCES,
    clients,
    ({ replies: [master = "", role] }) => own.includes(master) && role?.startsWith("master") === true,
  );
}
