import { META_GROUP } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import { ScriptedClient } from "./cut-off/index.ts";
import { Harness, namedSituation, situationOf } from "./harness.ts";
import { replaceMethods, type SimHost } from "./node/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { Violation, type World } from "./world/index.ts";

export const MAP_EDITS = "map-edits";

const AT_MOST_ONCE = "an edit of the cluster map takes effect at most once";
const REACHES_ALL = "an edit of the cluster map reaches all nodes";
const PATIENCE = { invariant: "an edit of the cluster map gets a reply", msMax: 30_000 };
/** Time enough for a new map to reach all nodes. */
const SETTLE_MS = 1_000;

interface Situation {
  readonly name: string;
  readonly change: string;
  /** Another operator's command, which takes the change back. */
  readonly revocation: string;
  /** A command whose reply includes `sign` while the change is in effect. */
  readonly probe: string;
  readonly sign: string;
}

const setting = (name: string, parameter: string, value: string, revoked: string): Situation => ({
  name,
  change: `config set ${parameter} ${value}`,
  revocation: `config set ${parameter} ${revoked}`,
  probe: `config get ${parameter}`,
  sign: value,
});

export const MAP_EDIT_SITUATIONS: readonly Situation[] = [
  { name: "new-user", change: "acl setuser eve on", revocation: "acl deluser eve", probe: "acl users", sign: "eve" },
  {
    name: "grant",
    change: "acl setuser eve +flushall",
    revocation: "acl setuser eve -flushall",
    probe: "acl list",
    sign: "+flushall",
  },
  setting("setting", "maxmemory-policy", "allkeys-lru", "noeviction"),
  setting("parameter", "timeout", "600", "900"),
];

/** Returns the version with which a message confirms an edit, or 0. */
function versionIn(bytes: Uint8Array): number {
  const message = bytes[0] === MessageTag.forwardReply ? decodeMessage(bytes) : undefined;
  const reply = message?.tag === MessageTag.forwardReply ? message.reply.reply : undefined;
  return reply?.type === "integer" ? Number(reply.value) : 0;
}

/** Returns the number of replies. Throws a `Violation` if an invariant is broken. */
export const playMapEdits = (world: World, options: DriverOptions): number => new Run(world, options).play();

/** The reply to an edit is lost, and the meta group's leader may fail before the node sends the edit again. */
class Run extends Harness {
  readonly #situation: Situation;
  /** The replies that report a later version of the map are lost. */
  readonly #loss: { afterVersion: number };
  #replies = 0;

  constructor(world: World, options: DriverOptions) {
    const loss = { afterVersion: Number.POSITIVE_INFINITY };
    const links = (real: PeerLinks): PeerLinks =>
      replaceMethods(real, {
        send(to, bytes, ...rest) {
          if (versionIn(bytes) <= loss.afterVersion) real.send(to, bytes, ...rest);
        },
      });
    const sabotage = { ...options.sabotage, links };
    super(world, { sabotage, serverInfoOf: () => ({ respPortMode: "single" }) }, PATIENCE);
    this.#loss = loss;
    this.#situation =
      namedSituation(options, MAP_EDIT_SITUATIONS, ({ name }) => name) ?? situationOf(world, MAP_EDIT_SITUATIONS);
  }

  play(): number {
    this.cluster.start();
    const random = this.world.random.stream(MAP_EDITS);
    this.#loseReply({ isRevoked: true, failsOver: random.chance(0.5) });
    this.#loseReply({ isRevoked: false, failsOver: random.chance(0.5) });
    for (const host of this.hosts) host.process?.crash("power");
    for (const host of this.hosts) host.start();
    this.#settle();
    this.#check(true, REACHES_ALL, "after a restart");
    return this.#replies;
  }

  #loseReply({ isRevoked, failsOver }: { readonly isRevoked: boolean; readonly failsOver: boolean }): void {
    const { change, revocation } = this.#situation;
    this.#settle();
    const leader = this.leaderOf(META_GROUP);
    const [origin] = this.others(leader) as [SimHost];
    const versionAtLeader = (): number => leader.node?.map.version ?? 0;
    const before = versionAtLeader();
    this.#loss.afterVersion = before;
    const client = new ScriptedClient(this.world, origin).send(change);
    this.waitUntil("the edit", () => versionAtLeader() > before);
    if (isRevoked) this.#ask(leader, revocation);
    if (client.replies.length > 0) throw new Error(`the reply was not lost: ${client.history}`);
    if (failsOver) leader.process?.crash("power");
    this.#loss.afterVersion = Number.POSITIVE_INFINITY;
    this.waitUntil("the reply", () => client.replies.length > 0);
    if (failsOver) leader.start();
    this.#settle();
    this.#check(!isRevoked, isRevoked ? AT_MOST_ONCE : REACHES_ALL, client.history);
    // Without a failover, the node can tell from the map that a change is in effect.
    const allowed = isRevoked || failsOver ? ["simple", "INDETERMINATE"] : ["simple"];
    if (!allowed.includes(client.replies[0] as string)) throw new Violation(PATIENCE.invariant, client.history);
  }

  #settle(): void {
    this.waitUntil("all nodes", () => this.hosts.every(({ node }) => node?.inspect().ready === true), { pollMs: 50 });
    this.runFor(SETTLE_MS);
  }

  #check(isInEffect: boolean, invariant: string, when: string): void {
    const { probe, sign } = this.#situation;
    for (const host of this.hosts) {
      const reply = this.#ask(host, probe);
      if (reply.includes(sign) !== isInEffect) throw new Violation(invariant, `${when}; ${host.name} has: ${reply}`);
    }
  }

  #ask(host: SimHost, command: string): string {
    const client = new ScriptedClient(this.world, host).send(command);
    this.waitUntil(command, () => client.replies.length > 0);
    client.close();
    this.#replies += 1;
    return client.replies[0] as string;
  }
}
