import { Access } from "../../access/index.ts";
import { type ServerFacts, Settings } from "../../admin/index.ts";
import { INPUT_BYTES_MAX } from "../../base/index.ts";
import type { CommandSpec, Reply } from "../../command/index.ts";
import { Dispatcher } from "../../dispatch/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { PubSub } from "../../pubsub/index.ts";
import type { InputBudget } from "../../resp/index.ts";
import { CommandStatistics, CommandTimer, SinceReset, SlowCommands } from "../../statistics/index.ts";
import type { Client } from "./client.ts";
import { ClientPause } from "./client-pause.ts";
import { Backlogs } from "./input-backlog.ts";
import { IntakeTurn } from "./intake-turn.ts";
import { Monitors } from "./monitors.ts";
import { ReplicaWaits } from "./replica-waits.ts";

/** Whether a command that connections answer themselves may cost much (INFO, COMMAND, CLIENT LIST, ...). */
export const isCostly = ({ name, flags }: CommandSpec, pubsub: PubSub): boolean =>
  !flags.includes("fast") || (name === "publish" && pubsub.publishIsSlow);

/** Memory for incomplete commands of all clients. */
class SharedInput implements InputBudget {
  takenBytes = 0;

  take(bytes: number): boolean {
    if (this.takenBytes + bytes > INPUT_BYTES_MAX) return false;
    this.takenBytes += bytes;
    return true;
  }

  give(bytes: number): void {
    this.takenBytes -= bytes;
  }
}

/** What all clients of a node share: the node, the users, limits on what they hold together, and what is counted. */
export class Shared {
  readonly node: NodeApi;
  readonly dispatcher: Dispatcher;
  readonly facts: ServerFacts;
  readonly access: Access;
  readonly settings: Settings;
  readonly pubsub: PubSub;
  readonly input: SharedInput = new SharedInput();
  readonly backlogs: Backlogs<Client>;
  readonly statistics: CommandStatistics = new CommandStatistics();
  readonly sinceReset: SinceReset = new SinceReset(this.statistics);
  readonly slow: SlowCommands;
  readonly timer: CommandTimer;
  readonly monitors: Monitors = new Monitors();
  readonly pause: ClientPause = new ClientPause();
  readonly waits: ReplicaWaits;
  readonly turn: IntakeTurn;
  /** Since the start of the process. */
  accepted = 0;
  rejected = 0;
  commands = 0;
  inputBytes = 0;
  outputBytes = 0;
  /** Commands that are with the node, of all clients, also of those that have gone. */
  openRequests = 0;
  /** Connections close when they are silent. */
  retiring = false;
  protected readonly clients: Map<number, Client> = new Map();
  /** Clients with something to do at the end of the pass. */
  protected listed: Client[] = [];

  constructor(node: NodeApi, facts: ServerFacts) {
    this.node = node;
    this.facts = facts;
    this.backlogs = new Backlogs(facts.memoryLimitBytes ?? facts.memoryBytes);
    this.access = new Access(facts.secrets);
    this.settings = new Settings(facts.directory, facts.debugCommand);
    this.pubsub = new PubSub(node);
    this.slow = new SlowCommands(this.settings, () => facts.wallMs());
    this.timer = new CommandTimer(this.statistics, this.slow, () => facts.uptimeMs());
    this.waits = new ReplicaWaits(node);
    this.turn = new IntakeTurn(() => facts.uptimeMs());
    this.dispatcher = new Dispatcher(
      node,
      () => facts.uptimeMs(),
      (count) => facts.secrets.randomBytes(count),
    );
  }

  /** Monotonic. */
  get nowMs(): number {
    return this.node.nowMs;
  }

  get size(): number {
    return this.clients.size;
  }

  get all(): IterableIterator<Client> {
    return this.clients.values();
  }

  remove(client: Client): void {
    this.clients.delete(client.id);
  }

  /** The client's `onPassEnd` is to be called once, at the end of this pass. */
  list(client: Client): void {
    this.listed.push(client);
  }

  /** CLIENT PAUSE is over: what was kept back goes on with the end of this pass. */
  unpause(): void {
    if (this.pause.end()) this.wakeAll();
  }

  /** Strangers are answered from now on, whether it is known who may come in or not. */
  stopDeciding(): void {
    if (this.access.giveUp()) this.wakeAll();
  }

  wakeAll(): void {
    for (const client of this.clients.values()) client.wake();
    this.node.requestPass();
  }

  /** Counts a command that is not run, and returns its reply. */
  refused(spec: CommandSpec | undefined, reply: Reply): Reply {
    if (spec === undefined) this.statistics.unknown += 1;
    else this.statistics.record(spec, "rejected", 0);
    return reply;
  }
}
