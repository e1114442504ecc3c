import { appended, type GroupId, latin1Bytes, type NodeId, type RateLimitedLog } from "../../../base/index.ts";
import type { Env, PeerLinks } from "../../../env/index.ts";
import {
  COMMAND_EVENTS_BYTES_MAX,
  type EventPlace,
  type EventSink,
  eventClassesOf,
  type KeyEvent,
  LOSS_MARK,
  withLossMark,
} from "../../../execution/commands/index.ts";
import {
  decodeMessage,
  encodeKeyChangeMessage,
  encodeKeyEventMessage,
  type KeyEventBatch,
  type KeyEventMessage,
  MessageTag,
} from "../../../replication/messages/index.ts";
import type { Replica } from "../../../replication/replica/index.ts";
import { type Broadcast, PUBLISHED_QUEUE_BYTES_MAX } from "../../broadcast.ts";
import { splitIntoMessages } from "../../key-changes/index.ts";
import type { LocalSubscribers } from "../receiver.ts";
import { EventReceiver } from "./event-receiver.ts";
import { EventSender } from "./event-sender.ts";
import { EventSetting, type EventSettingDependencies } from "./event-setting.ts";
import { ReadEventChecker } from "./read-event-checker.ts";
import { EVENTS_MESSAGE_BYTES_TARGET, EVENTS_QUEUE_BYTES_MAX } from "./types.ts";

export interface KeyspaceEventsDependencies extends EventSettingDependencies {
  readonly env: Pick<Env, "requestIteration" | "monotonicMs">;
  readonly links: Pick<PeerLinks, "send" | "queuedBytes" | "writeQueued" | "isUp">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly warnings: RateLimitedLog;
  readonly broadcast: Pick<Broadcast, "receive">;
}

/**
 * Takes the keyspace events of this node's replicas, sends them to all nodes once per iteration, and turns the events that
 * arrive into pub/sub messages.
 */
export class KeyspaceEvents implements EventSink {
  classes = "";
  recordsMisses = false;
  readonly setting: EventSetting;
  readonly #deps: KeyspaceEventsDependencies;
  readonly #subscribers: () => LocalSubscribers;
  readonly #sender: EventSender;
  readonly #receiver: EventReceiver;
  readonly #reads: ReadEventChecker;
  #groups: readonly GroupId[] = [];
  /** The events of this iteration that have no place in a log: those of reads, and of writes below format level 10. */
  #unplaced: (readonly KeyEvent[])[] = [];
  /** The number of the last `readEvents` message. */
  #lastUnplaced = 0;

  constructor(deps: KeyspaceEventsDependencies, subscribers: () => LocalSubscribers) {
    const { self, links, map, replicas } = deps;
    this.#deps = deps;
    this.#subscribers = subscribers;
    this.setting = new EventSetting(deps, (value) => this.#beforeChange(value));
    this.#reads = new ReadEventChecker(
      () => subscribers().ofEvents,
      () => [...map.current.nodes.keys()].every((node) => node === self || links.isUp(node)),
    );
    this.#sender = new EventSender({
      replicas,
      messageOf: (ranges) => ({
        tag: MessageTag.shardEvents,
        setting: this.setting.value,
        mapVersion: map.current.version,
        ranges,
      }),
      send: (to, bytes) => this.#send(to, bytes),
      sendToAll: (message, bytes) => {
        this.#sendToPeers(bytes);
        this.receive(self, message);
      },
      queuedBytes: (to) => this.#queuedBytes(to),
    });
    this.#receiver = new EventReceiver({
      map,
      setting: () => this.setting.value,
      subscribers: () => subscribers().ofEvents,
      closeAllSubscribers: (why) => subscribers().closeAll(why),
      publish: (setting, events) => this.#publish(setting, events),
      askForResend: (to, group, from) =>
        this.#send(to, encodeKeyEventMessage({ tag: MessageTag.resendEvents, group, from })),
    });
  }

  send(events: readonly KeyEvent[], dropped: number, place?: EventPlace): void {
    const { env, warnings, upgrade } = this.#deps;
    if (dropped > 0 && place?.isProposer !== false) {
      const message =
        "keyspace notifications were dropped, because one command had too many; change fewer keys at once";
      warnings.log(env.monotonicMs(), "warn", "too many events", message, {
        dropped,
        bytesMax: COMMAND_EVENTS_BYTES_MAX,
      });
    }
    if (events.length === 0) return;
    if (!this.hasWork) env.requestIteration();
    if (place !== undefined) this.#sender.add(events, place);
    else
      this.#unplaced.push(dropped > 0 && upgrade.clusterRules.checksKeyEvents ? withLossMark(events, dropped) : events);
  }

  get hasWork(): boolean {
    return this.#sender.hasDrafts || this.#unplaced.length > 0;
  }

  /** Call this before connections write their replies, so that a write's notifications are sent along with its reply. */
  endIteration(): void {
    // An iteration serves reads after it has applied writes, so a miss follows the deletion that has caused it.
    this.#sender.sendDrafts();
    this.#sendUnplaced();
  }

  #sendUnplaced(): void {
    if (this.#unplaced.length === 0) return;
    const setting = this.setting.value;
    const isChecked = this.#deps.upgrade.clusterRules.checksKeyEvents;
    const messages = splitIntoMessages(this.#unplaced.flat(), ({ key }) => key.length);
    this.#unplaced = [];
    for (const events of messages) {
      if (isChecked) {
        this.#lastUnplaced += 1;
        const number = this.#lastUnplaced;
        this.#sendToPeers(encodeKeyEventMessage({ tag: MessageTag.readEvents, setting, number, events }));
      } else {
        const batch = { onKeyspaceChannels: setting.includes("K"), onKeyeventChannels: setting.includes("E"), events };
        this.#sendToPeers(encodeKeyChangeMessage({ tag: MessageTag.keyEvents, events: batch }));
      }
      this.#publish(setting, events);
    }
  }

  /** Tells the nodes how far this node's events have got, so that they notice if the last ones were lost. */
  report(nodes: readonly NodeId[]): void {
    this.#sender.report(nodes);
    if (this.#lastUnplaced === 0) return;
    const [setting, number] = [this.setting.value, this.#lastUnplaced];
    const bytes = encodeKeyEventMessage({ tag: MessageTag.readEvents, setting, number, events: [] });
    for (const node of nodes) if (node !== this.#deps.self) this.#send(node, bytes);
  }

  receive(from: NodeId, message: KeyEventMessage): void {
    if (message.tag === MessageTag.shardEvents) {
      this.#reads.checkLeader(from, message);
      return this.#receiver.receive(from, message);
    }
    if (message.tag === MessageTag.eventSetting) return this.setting.receive(from, message);
    if (message.tag === MessageTag.resendEvents) return this.#sender.resend(from, message.group, message.from);
    this.#reads.check(from, message);
    this.#publish(message.setting, message.events);
  }

  /** Takes the events of a node that is below format level 10. Their loss is not noticed. */
  receiveUnchecked({ onKeyspaceChannels, onKeyeventChannels, events }: KeyEventBatch): void {
    this.#publish((onKeyspaceChannels ? "K" : "") + (onKeyeventChannels ? "E" : ""), events);
  }

  linkDown(node: NodeId): void {
    this.#reads.linkDown(node, this.recordsMisses);
  }

  /** Call this with the groups of each new cluster map. */
  onMap(groups: readonly GroupId[]): void {
    this.#receiver.onGroupsChanged(this.#groups, groups);
    this.setting.onMap();
    this.#groups = groups;
  }

  #beforeChange(setting: string): void {
    const isFirstMap = this.#groups.length === 0;
    if (!isFirstMap) this.#receiver.onSettingChanged();
    this.#sendUnplaced();
    this.#sender.endSetting();
    this.classes = eventClassesOf(setting);
    this.recordsMisses = this.classes.includes("m");
  }

  /** `awakeMs` is a clock that does not count the stalls of this process. */
  tick(nowMs: number, awakeMs: number): void {
    this.#sender.tick(nowMs);
    this.#receiver.tick(awakeMs);
    this.#reads.tick(awakeMs, this.recordsMisses && this.#deps.upgrade.clusterRules.checksKeyEvents);
  }

  #publish(setting: string, events: readonly KeyEvent[]): void {
    const subscribers = this.#subscribers().ofEvents;
    if (subscribers.isEmpty) return;
    const publish = (channel: Uint8Array, message: Uint8Array): void =>
      void this.#deps.broadcast.receive({ sharded: false, channel, message });
    const [onKeyspace, onKeyevent] = [setting.includes("K"), setting.includes("E")];
    for (const { name, database, key } of events) {
      if (name === LOSS_MARK.name) subscribers.closeAll("a command had too many keyspace events");
      else {
        if (onKeyspace) publish(appended(latin1Bytes(`__keyspace@${database}__:`), key), latin1Bytes(name));
        if (onKeyevent) publish(latin1Bytes(`__keyevent@${database}__:${name}`), key);
      }
    }
  }

  #sendToPeers(bytes: Uint8Array): void {
    const { self, links, map } = this.#deps;
    for (const node of map.current.nodes.keys())
      if (node !== self && this.#queuedBytes(node) <= EVENTS_QUEUE_BYTES_MAX) this.#send(node, bytes);
    // Write now. Otherwise a burst of events would fill the queue of a link that could keep up with them.
    if (bytes.length >= EVENTS_MESSAGE_BYTES_TARGET / 2) links.writeQueued();
  }

  #queuedBytes(to: NodeId): number {
    return to === this.#deps.self ? 0 : this.#deps.links.queuedBytes(to, MessageTag.nodePublished);
  }

  #send(to: NodeId, bytes: Uint8Array): void {
    if (to === this.#deps.self) this.receive(to, decodeMessage(bytes) as KeyEventMessage);
    else this.#deps.links.send(to, bytes, PUBLISHED_QUEUE_BYTES_MAX, true);
  }
}
