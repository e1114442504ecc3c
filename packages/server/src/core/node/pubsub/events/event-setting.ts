import type { NodeId } from "../../../base/index.ts";
import type { PeerLinks } from "../../../env/index.ts";
import { eventClassesOf } from "../../../execution/commands/index.ts";
import { allShardsOf, type CurrentMap, clusterSettingsOf } from "../../../replication/cluster/index.ts";
import { encodeKeyEventMessage, MessageTag, type SettingNotice } from "../../../replication/messages/index.ts";
import type { Upgrade } from "../../../replication/upgrade/index.ts";
import { CLIENT_QUERY_MS_MAX, type PeerClients } from "../../peer-clients.ts";

export interface EventSettingDependencies {
  readonly self: NodeId;
  readonly links: Pick<PeerLinks, "send">;
  readonly map: CurrentMap;
  readonly upgrade: Pick<Upgrade, "clusterRules">;
  readonly peerClients: Pick<PeerClients, "ask" | "answerWith">;
}

/** A node replies with its id if its cluster map has at least this version. */
interface MapQuery {
  readonly hasMapVersion: number;
}

/**
 * The newest `notify-keyspace-events` that this node knows, which may be newer than its cluster map. A node tells its peers
 * of a change before it sends them anything else, and CONFIG SET waits for a majority of each shard's replicas. A later write
 * needs one of those to commit, so the node that records its events has the new value by then.
 */
export class EventSetting {
  value = "";
  /** The version of a cluster map that has `value`. */
  #mapVersion = -1;
  readonly #deps: EventSettingDependencies;
  /** It is called while `value` is still the old one. */
  readonly #beforeChange: (value: string) => void;

  constructor(deps: EventSettingDependencies, beforeChange: (value: string) => void) {
    this.#deps = deps;
    this.#beforeChange = beforeChange;
    deps.peerClients.answerWith((query) => {
      const { hasMapVersion } = (query ?? {}) as Partial<MapQuery>;
      return hasMapVersion !== undefined && hasMapVersion <= deps.map.current.version ? deps.self : undefined;
    });
  }

  onMap(): void {
    const { current } = this.#deps.map;
    this.#learn(clusterSettingsOf(current).notifyKeyspaceEvents, current.version);
  }

  /** A sender with an outdated value gets the newer one, because it may have been starting when that was sent. */
  receive(from: NodeId, { setting, mapVersion }: SettingNotice): void {
    if (mapVersion < this.#mapVersion && setting !== this.value) this.tell(from);
    else this.#learn(setting, mapVersion);
  }

  /** Call this before anything else is sent on a new link. */
  tell(node: NodeId): void {
    const { links, upgrade } = this.#deps;
    if (!upgrade.clusterRules.checksKeyEvents) return;
    const notice = { tag: MessageTag.eventSetting, setting: this.value, mapVersion: this.#mapVersion };
    links.send(node, encodeKeyEventMessage(notice));
  }

  #learn(value: string, mapVersion: number): void {
    if (mapVersion <= this.#mapVersion) return;
    const isFirst = this.#mapVersion < 0;
    this.#mapVersion = mapVersion;
    if (value === this.value) return;
    this.#beforeChange(value);
    this.value = value;
    const { self, map } = this.#deps;
    if (!isFirst) for (const node of map.current.nodes.keys()) if (node !== self) this.tell(node);
  }

  /**
   * Finds out whether no later write can be recorded with an older value than that of this node's map. The caller must have
   * sent that map to the peers. Slow ones get `msMax`, and more time only if they are needed. `done` may be called at once.
   */
  confirm(msMax: number, done: (isSafe: boolean) => void): void {
    const { self, map, upgrade, peerClients } = this.#deps;
    const isPromised = upgrade.clusterRules.checksKeyEvents && eventClassesOf(this.value) !== "";
    const query: MapQuery = { hasMapVersion: map.current.version };
    const confirmed = new Set<unknown>([self]);
    const isSafeWith = (answers: readonly unknown[]): boolean => {
      for (const node of answers) confirmed.add(node);
      return !isPromised || this.#hasMajorities(confirmed);
    };
    const onAnswers = (answers: readonly unknown[], silent: ReadonlySet<NodeId>): void => {
      if (isSafeWith(answers)) return done(true);
      if (!peerClients.ask(query, (late) => done(isSafeWith(late)), [...silent], CLIENT_QUERY_MS_MAX - msMax))
        done(false);
    };
    if (!peerClients.ask(query, onAnswers, undefined, msMax)) done(isSafeWith([]));
  }

  /** The coordinator's group is not needed, because the coordinator hears from the shards before it commits. */
  #hasMajorities(nodes: ReadonlySet<unknown>): boolean {
    const { current } = this.#deps.map;
    return allShardsOf(current).every(
      ({ group, replicas }) =>
        group === current.coordinator || 2 * replicas.filter(({ node }) => nodes.has(node)).length > replicas.length,
    );
  }
}
