import {
  coverageProbe,
  type GroupId,
  isServedLevel,
  META_GROUP,
  type NodeId,
  SherdError,
  utf8Bytes,
} from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import { type ErrorReply, noEffectError } from "../../execution/commands/index.ts";
import { type ClusterMap, isSuccessorOf, placementsOf } from "../../replication/cluster/index.ts";
import { MessageTag, type PeerMessage } from "../../replication/messages/index.ts";
import {
  decodeHaltOrder,
  type HaltOrder,
  type NodeSurvey,
  QUORUM_NOT_LOST,
  recoveriesOf,
} from "../../replication/recovery/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import type { NodeOptions } from "../options.ts";
import type { PersistQueue } from "../persist-queue.ts";
import { mapOfWholeLog, surveyReplica } from "./recovery-survey.ts";

const HALTED_FILE = "halted";

const HALTED = noEffectError(
  "CLUSTERDOWN",
  "the node is halted for the recovery from a lost quorum. If `sherd cluster recover` was interrupted, run it again, or with --cancel",
);
const RECOVERING = noEffectError("CLUSTERDOWN", "the cluster is completing its recovery from a lost quorum");
const RESTARTING = "the node is restarting";

/**
 * The subcommands of `CLUSTER RECOVER`, which `sherd cluster recover` sends to each node. `halt`, `apply` and
 * `cancel` return the reason if the node refuses, and otherwise undefined.
 */
export interface RecoveryControl {
  /** True while the replicas wait for `Opening`. A survey would then show none, as if they were lost. */
  readonly mustOpenFirst: boolean;
  survey(): NodeSurvey;
  halt(order: HaltOrder): string | undefined;
  apply(map: ClusterMap): string | undefined;
  cancel(): string | undefined;
}

interface AgentDependencies {
  readonly map: LocalMap;
  readonly links: PeerLinks;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly persistQueues: ReadonlyMap<GroupId, PersistQueue>;
  readonly hasLeader: (group: GroupId) => boolean;
}

/**
 * A node's part in the recovery from a lost quorum (docs/inside/recovery.md).
 *
 * The operator's command first halts the node. A halted node runs neither Raft nor requests, so the state that it
 * reports (its survey) cannot change. The command then plans a new cluster map from the surveys of all nodes, and
 * applies that map or cancels the recovery.
 *
 * In both cases the node restarts instead of resuming. The restart discards everything in memory that may depend on
 * lost entries, such as sessions, watched versions and the coordinator's cache.
 */
export class RecoveryAgent implements RecoveryControl {
  /**
   * The error that all client requests get during a recovery: while the node is halted, and after its restart until the
   * shards agree on who owns each slot. Undefined at all other times.
   */
  refusal: ErrorReply | undefined;
  isHalted = false;
  readonly #options: NodeOptions;
  readonly #deps: AgentDependencies;
  readonly #listeners: (() => void)[] = [];
  #haltOrder: HaltOrder | undefined;
  #isRestarting = false;

  constructor(options: NodeOptions, deps: AgentDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#haltOrder = this.#readHaltOrder();
    this.isHalted = this.#haltOrder !== undefined;
    this.#updateRefusal();
    deps.map.onChange(() => this.#updateRefusal());
  }

  /** Reads the file that keeps the node halted across restarts. Deletes it if the map already has that recovery. */
  #readHaltOrder(): HaltOrder | undefined {
    const { disk, map } = this.#options;
    const bytes = disk.readFile(HALTED_FILE);
    if (bytes === undefined) return undefined;
    const order = decodeHaltOrder(bytes);
    if (order === undefined)
      throw new SherdError("SHERD_DATA_FORMAT", `The file ${HALTED_FILE} of the data directory cannot be read.`);
    if (order.number > recoveriesOf(map)) return order;
    disk.removeFile(HALTED_FILE);
    return undefined;
  }

  #updateRefusal(): void {
    if (this.isHalted) this.refusal = HALTED;
    else this.refusal = this.#deps.map.current.recovery?.isRunning === true ? RECOVERING : undefined;
  }

  onHalt(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get mustOpenFirst(): boolean {
    return !this.isHalted && this.#options.levels.isOld;
  }

  survey(): NodeSurvey {
    const { self, log } = this.#options;
    const { map, links, replicas, persistQueues } = this.#deps;
    const state = this.#state;
    const meta = replicas.get(META_GROUP);
    const hasMeta = state === "halted" && meta !== undefined && meta.corruption === undefined && meta.applied > 0;
    return {
      self,
      state,
      connected: [...map.current.nodes.keys()].filter((node) => node !== self.id && links.isUp(node)),
      map: map.current,
      loggedMap: hasMeta ? mapOfWholeLog(log, meta.keyspace) : undefined,
      replicas: Array.from(replicas.values(), (replica) => {
        const { commit } = (persistQueues.get(replica.group) as PersistQueue).hardState;
        return surveyReplica(log, replica, commit, state === "halted");
      }),
    };
  }

  get #state(): NodeSurvey["state"] {
    if (this.#isRestarting) return "restarting";
    if (!this.isHalted) return "running";
    const isInstalling = [...this.#deps.replicas.values()].some(({ transfers }) => transfers.installing);
    return isInstalling || this.#options.log.busy ? "halting" : "halted";
  }

  halt(order: HaltOrder): string | undefined {
    const { disk, env } = this.#options;
    if (this.#isRestarting) return RESTARTING;
    if (order.number !== recoveriesOf(this.#deps.map.current) + 1) return "another recovery has been decided meanwhile";
    const refusal = this.#whyNotLost(order.lost);
    if (refusal !== undefined) return refusal;
    // A halted node no longer learns about leaders, so only a running node can check that a quorum is lost.
    const { map, hasLeader } = this.#deps;
    if (!this.isHalted && placementsOf(map.current).every(({ group }) => hasLeader(group))) return QUORUM_NOT_LOST;
    disk.writeFile(HALTED_FILE, utf8Bytes(JSON.stringify(order)));
    this.#haltOrder = order;
    env.log("warn", "halted for the recovery from a lost quorum", { lost: order.lost });
    this.#stopWork();
    return undefined;
  }

  /**
   * Returns the reason why the named nodes cannot be lost, if there is one. A node that the local map does not list
   * counts as lost, because that map may be older than the plan's.
   */
  #whyNotLost(lost: readonly NodeId[]): string | undefined {
    const { map, links } = this.#deps;
    if (lost.length === 0) return "no node is named as lost";
    if (lost.includes(this.#options.self.id)) return "the node is running, so it is not lost";
    const alive = [...map.current.nodes.values()].find(({ id }) => lost.includes(id) && links.isUp(id));
    return alive && `the node is connected to ${alive.name}, so that is not lost`;
  }

  apply(map: ClusterMap): string | undefined {
    if (this.#isRestarting) return RESTARTING;
    const [order, { recovery }] = [this.#haltOrder, map];
    const isForOrder =
      order !== undefined &&
      recovery?.number === order.number &&
      recovery.lost.length === order.lost.length &&
      recovery.lost.every((node) => order.lost.includes(node));
    if (!isForOrder || !this.#hasNewRecovery(map)) return "the node is not halted for this plan";
    // The lost nodes may have returned since the halt.
    const refusal = this.#whyNotLost(order.lost);
    // The plan was made by a client, from maps without the secret.
    if (refusal === undefined) this.#adopt({ ...map, peerSecret: this.#deps.map.current.peerSecret });
    return refusal;
  }

  cancel(): string | undefined {
    if (this.#isRestarting) return RESTARTING;
    if (this.#haltOrder === undefined) return undefined;
    this.#options.disk.removeFile(HALTED_FILE);
    this.#restart();
    return undefined;
  }

  /**
   * Sees each message from a peer first. If the message is a map with a new recovery, the node adopts it, which is how
   * the plan spreads. Returns true if the message needs no further handling, as is the case on a halted node.
   */
  intercepts(from: NodeId, message: PeerMessage): boolean {
    if (message.tag !== MessageTag.map && !this.isHalted) return false;
    if (this.#isRestarting || this.#haltOrder?.lost.includes(from) === true) return true;
    if (message.tag === MessageTag.hints) this.#deps.map.fetchIfNewer(from, message.hints.mapVersion);
    else if (message.tag === MessageTag.map && this.#hasNewRecovery(message.map)) {
      coverageProbe("recovery: decision learned from a peer");
      this.#adopt(message.map);
    }
    return this.isHalted;
  }

  /**
   * Returns true if the map has a recovery that this node has not carried out. The first map of a node that has just
   * joined does not count.
   */
  #hasNewRecovery(map: ClusterMap): boolean {
    const known = this.#deps.map.current;
    if (known.nodes.size === 0 && !this.isHalted) return false;
    return recoveriesOf(map) > recoveriesOf(known) && map.version > known.version && isSuccessorOf(map, known);
  }

  /** If the cluster's format level is not served, this also finishes the upgrade. */
  #adopt(map: ClusterMap): void {
    const { levels, env, onMap } = this.#options;
    const level = isServedLevel(levels.minPeerLevel) ? levels.minPeerLevel : levels.newest;
    levels.raise(level, map.recovery?.lost ?? []);
    onMap?.(map);
    env.log("warn", "the recovery from a lost quorum is decided", { recovery: map.recovery });
    this.#restart();
  }

  #restart(): void {
    this.#isRestarting = true;
    this.#stopWork();
    this.#options.restart();
  }

  #stopWork(): void {
    this.isHalted = true;
    this.#updateRefusal();
    for (const listener of this.#listeners) listener();
    this.#options.env.requestIteration();
  }
}
