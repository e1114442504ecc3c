/**
 * Runs in which a stranger with the cluster file tries to join a cluster that has a password, and poses as a member that
 * is down, while nodes crash and links break. It must get nothing, and every real member must get in.
 */

import { META_GROUP } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { UserInfo } from "sherd/core/replication/cluster";
import { Harness, NO_COMPARISON, namedSituation, situationOf } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import { drawNetwork } from "../profile-faults.ts";
import type { DriverOptions } from "../run-options.ts";
import { LAST_RELEASE_DIRECTORY, RollingUpgrade } from "../upgrade.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { type Disguise, Stranger } from "./stranger.ts";

export const PEER_SECRET = "peer-secret";

const KEPT_OUT = "a stranger gets nothing from a cluster with a password";
const GETS_IN = "every member gets the cluster's secret";
const USERS: readonly UserInfo[] = [{ name: "default", rules: `on #${"ab".repeat(32)} ~* &* +@all` }];
const FAULTS = 4;

interface Situation {
  readonly what: string;
  readonly play: (run: PeerSecretRun) => void;
  readonly isUpgraded?: true;
}

export const PEER_SECRET_SITUATIONS: readonly Situation[] = [
  { what: "the password is set while a member is down", play: (run) => run.setPasswordLater() },
  { what: "a member is down while the secret is made", play: (run) => run.upgradeWithout(), isUpgraded: true },
  { what: "the cluster forms with a password", play: (run) => run.formWithPassword() },
];

/** Returns the number of the stranger's join requests that were refused. */
export function playPeerSecret(world: World, options: DriverOptions): number {
  const situation =
    namedSituation(options, PEER_SECRET_SITUATIONS, ({ what }) => what) ?? situationOf(world, PEER_SECRET_SITUATIONS);
  const run = new PeerSecretRun(world, options, situation);
  situation.play(run);
  run.finish();
  return run.refusals;
}

const hasPassword = ({ node }: SimHost): boolean => node?.map.users !== undefined;

class PeerSecretRun extends Harness {
  refusals = 0;
  readonly #random: Random = this.world.random.stream(PEER_SECRET);
  #strangers = 0;

  constructor(world: World, { engine, sabotage }: DriverOptions, { isUpgraded }: Situation) {
    const network = drawNetwork(world.random.stream("network kind"), "any");
    const newDirectoryLevels = isUpgraded && LAST_RELEASE_DIRECTORY;
    const setup = { spares: 1, network, newDirectoryLevels, comparison: NO_COMPARISON, engine, sabotage };
    super(world, setup, { msMax: 30_000, pollMs: 20, invariant: GETS_IN });
  }

  /** The member that has missed the password then runs alone, beside a stranger who poses as another member. */
  setPasswordLater(): void {
    this.cluster.start();
    this.#awaitSecret(this.hosts);
    const absent = this.#random.pick(this.hosts);
    const other = this.#random.pick(this.others(absent));
    const [first, second] = [absent, other].map(({ info, node }) => ({
      node: info,
      directory: node?.map.nodes.get(info.id)?.directory,
    })) as [Disguise, Disguise];
    absent.process?.crash("process");
    this.#setPassword(this.others(absent));
    this.#withStranger(first, () => this.#injectFaults(this.others(absent)));
    for (const host of this.hosts) host.process?.crash("power");
    absent.start();
    this.#withStranger(second, () => this.runFor(3_000));
  }

  upgradeWithout(): void {
    this.cluster.start();
    this.#setPassword(this.hosts);
    const absent = this.#random.pick(this.hosts);
    const others = this.others(absent);
    absent.process?.crash("process");
    this.#configurePassword(undefined);
    const upgrade = new RollingUpgrade(this.world, this.hosts, false);
    this.waitUntil("the upgrade is finished", () => upgrade.ask(this.#random.pick(others), [absent]));
    this.#awaitSecret(others);
    this.#withStranger({ node: absent.info }, () => this.#injectFaults(others));
    // The others cannot dial it then, so it must find out by itself that they want a proof.
    if (this.#random.chance(0.5)) absent.moveTo("moved");
  }

  /** The stranger is there first, and nodes crash between their bootstrap and the arrival of the secret. */
  formWithPassword(): void {
    this.#configurePassword(() => "the key of the password");
    const late = this.#random.pick(this.hosts);
    this.#withStranger({ node: late.info }, () => {
      for (const host of this.others(late)) host.start();
      this.#injectFaults(this.others(late));
    });
    late.start();
    this.waitUntil("the cluster forms", () => this.hosts.every((host) => host.begun));
    this.runFor(this.#random.between(0, 2_000));
    for (const host of this.hosts) host.process?.crash("power");
    this.#withStranger({ node: late.info }, () => {
      for (const host of this.others(late)) host.start();
      this.#injectFaults(this.others(late));
    });
  }

  /** All members end with the same secret, and connect again after they have all restarted. */
  finish(): void {
    for (const restarts of [false, true]) {
      if (restarts) for (const host of this.hosts) host.process?.crash("power");
      for (const host of this.hosts) if (!host.alive) host.start();
      this.#awaitSecret(this.hosts);
    }
    if (new Set(this.hosts.map(({ node }) => node?.map.peerSecret?.value)).size > 1)
      throw new Violation(GETS_IN, "the members have different secrets");
    this.checkReplicas();
  }

  /** A real node also has the users in a file of its own, which the simulator lacks. */
  #configurePassword(passwordKey: (() => string) | undefined): void {
    for (const host of this.hosts) host.credentials = { users: USERS, passwordKey };
  }

  #setPassword(running: readonly SimHost[]): void {
    this.waitUntil("the password is set", () => {
      if (running.some(hasPassword)) return true;
      const { process, node } = this.leaderOf(META_GROUP);
      let reply: Reply | undefined;
      const complete = (result: Reply): void => {
        reply = result;
      };
      process?.run(() => node?.changeUsers(() => USERS, complete));
      this.waitUntil("a change of users ends", () => reply !== undefined);
      return false;
    });
    this.waitUntil("the password spreads", () => running.every(hasPassword));
  }

  #awaitSecret(running: readonly SimHost[]): void {
    const isDone = ({ node, info: self }: SimHost): boolean =>
      node?.components.map.isCurrent === true &&
      running.every(
        ({ info: { id } }) => node.map.peerSecret?.pending.includes(id) === false && (id === self.id || node.isUp(id)),
      );
    this.waitUntil("the members confirm the secret, and connect", () => running.every(isDone));
  }

  #withStranger(disguise: Disguise, body: () => void): void {
    const { id } = (this.cluster.spares[0] as SimHost).info;
    this.#strangers += 1;
    const stranger = new Stranger(this.cluster, id, this.#random.stream(`stranger ${this.#strangers}`), disguise);
    body();
    stranger.stop();
    this.refusals += stranger.refusals;
    if (stranger.gains.size > 0)
      throw new Violation(KEPT_OUT, `as ${disguise.node.name}, it got ${[...stranger.gains].join(", ")}`);
  }

  #injectFaults(running: readonly SimHost[]): void {
    for (let count = 0; count < FAULTS; count += 1) {
      this.runFor(this.#random.between(0, 1_500));
      const host = this.#random.pick(running);
      if (this.#random.chance(0.5)) {
        host.process?.crash(this.#random.pick(["process", "power"] as const));
        host.start();
      } else for (const other of this.others(host)) this.cluster.network.cut(host.info.id, other.info.id);
    }
    this.runFor(1_000);
  }
}
