import { appended, latin1Bytes, type NodeId, type RateLimitedLog } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import {
  COMMAND_EVENTS_BYTES_MAX,
  type EventSink,
  eventClassesOf,
  type KeyEvent,
} from "../../execution/commands/index.ts";
import { type ClusterMap, clusterSettingsOf } from "../../replication/cluster/index.ts";
import {
  encodeKeyChangeMessage,
  type KeyEventBatch,
  MessageTag,
  type Published,
} from "../../replication/messages/index.ts";
import { QUEUED_BYTES_MAX, splitIntoMessages } from "./limits.ts";

export interface EventBroadcastDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "requestIteration" | "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "writeQueued">;
  readonly map: { readonly current: ClusterMap; onChange(listener: () => void): void };
  readonly warnings: RateLimitedLog;
  readonly broadcast: { receive(published: Published): void };
}

/**
 * Sends the keyspace events of this node's leaders to all nodes, once per iteration, and turns the events that arrive
 * into pub/sub messages. Like those, events are neither stored nor retried.
 */
export class EventBroadcast implements EventSink {
  classes = "";
  recordsMisses = false;
  readonly #deps: EventBroadcastDependencies;
  #setting = "";
  #pending: (readonly KeyEvent[])[] = [];

  constructor(deps: EventBroadcastDependencies) {
    this.#deps = deps;
    const readSetting = (): void => {
      this.#setting = clusterSettingsOf(deps.map.current).notifyKeyspaceEvents;
      this.classes = eventClassesOf(this.#setting);
      this.recordsMisses = this.classes.includes("m");
    };
    readSetting();
    deps.map.onChange(readSetting);
  }

  send(events: readonly KeyEvent[], dropped: number): void {
    const { env, warnings } = this.#deps;
    if (dropped > 0) {
      const message =
        "keyspace notifications were dropped, because one command had too many; change fewer keys at once";
      warnings.log(env.monotonicMs(), "warn", "too many events", message, {
        dropped,
        bytesMax: COMMAND_EVENTS_BYTES_MAX,
      });
    }
    if (events.length > 0 && this.#pending.push(events) === 1) env.requestIteration();
  }

  endIteration(): void {
    if (this.#pending.length === 0) return;
    const { self, links, map } = this.#deps;
    const channels = {
      onKeyspaceChannels: this.#setting.includes("K"),
      onKeyeventChannels: this.#setting.includes("E"),
    };
    const messages = splitIntoMessages(this.#pending.flat(), ({ key }) => key.length);
    this.#pending = [];
    for (const events of messages) {
      const batch = { ...channels, events };
      const bytes = encodeKeyChangeMessage({ tag: MessageTag.keyEvents, events: batch });
      for (const node of map.current.nodes.keys()) if (node !== self) links.send(node, bytes, QUEUED_BYTES_MAX);
      // Write now. Otherwise a burst of events would fill the queue of a link that could keep up with them.
      if (messages.length > 1) links.writeQueued();
      this.receive(batch);
    }
  }

  receive({ onKeyspaceChannels, onKeyeventChannels, events }: KeyEventBatch): void {
    const publish = (channel: Uint8Array, message: Uint8Array): void =>
      this.#deps.broadcast.receive({ sharded: false, channel, message });
    for (const { name, database, key } of events) {
      if (onKeyspaceChannels) publish(appended(latin1Bytes(`__keyspace@${database}__:`), key), latin1Bytes(name));
      if (onKeyeventChannels) publish(latin1Bytes(`__keyevent@${database}__:${name}`), key);
    }
  }
}
