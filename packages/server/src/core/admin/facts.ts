import type { Access, Secrets, User } from "../access/index.ts";
import type { NodeApi } from "../node/index.ts";
import type { PubSub } from "../pubsub/index.ts";
import type { Counts, SinceReset, SlowCommands } from "../statistics/index.ts";
import type { Settings } from "./settings/index.ts";

/** Whose DEBUG is run, in Redis' words. `local`: that of clients on this machine. */
export type DebugCommand = "no" | "local" | "yes";

/** What INFO and HELLO tell about the process, and what only it can do, which core cannot. */
export interface ServerFacts {
  /** The version of sherd. */
  readonly version: string;
  readonly processId: number;
  /** `Linux 6.1.0 x86_64`. */
  readonly system: string;
  readonly nodeVersion: string;
  /** Ports for clients speak TLS; all nodes of a cluster are alike in this. */
  readonly tls?: boolean;
  wallMs(): number;
  /** Monotonic. */
  uptimeMs(): number;
  memory(): { readonly residentBytes: number; readonly heapBytes: number };
  /** The machine's. */
  readonly memoryBytes: number;
  /** What the process may use, which in a container is less. The default is `memoryBytes`. */
  readonly memoryLimitBytes?: number;
  /** Seconds of CPU used so far. */
  cpu(): { readonly userSeconds: number; readonly systemSeconds: number };
  readonly secrets: Secrets;
  /** The node's data directory. */
  readonly directory: string;
  readonly debugCommand: DebugCommand;
  /** Stops the whole process for this time: DEBUG SLEEP. */
  stall(ms: number): void;
}

/** What the buffers of all clients take, added up when it is asked for. */
export interface ClientBuffers {
  readonly largestInputBytes: number;
  readonly largestOutputBytes: number;
  readonly totalBytes: number;
}

/** What INFO and MEMORY tell of a node's clients. */
export interface ClientFigures {
  readonly connected: number;
  /** Clients in WAIT or WAITAOF. */
  readonly blocked: number;
  readonly monitors: number;
  readonly unfinishedInputBytes: number;
  /** Input of stalled clients that counts towards the limit of the node. */
  readonly backlogBytes: number;
  readonly unreadReplyBytes: number;
  /** How much came and went in the last whole second. */
  readonly commandsPerSecond: number;
  readonly inputBytesPerSecond: number;
  readonly outputBytesPerSecond: number;
  /** The most memory that the process has used, looked at once a second. */
  readonly memoryPeakBytes: number;
  /** Since the start of the process. */
  readonly counts: Counts;
  /** What clients may run into, by the names of INFO. */
  readonly limits: Readonly<Record<string, number>>;
  buffers(): ClientBuffers;
}

/** Where a node's answers about itself come from. */
export interface Sources {
  readonly node: NodeApi;
  readonly facts: ServerFacts;
  readonly access: Access;
  readonly settings: Settings;
  readonly slow: SlowCommands;
  readonly sinceReset: SinceReset;
  readonly pubsub: PubSub;
  readonly clients: ClientFigures;
}

/** Who asks. */
export interface Asker {
  /** Undefined when the client has not said who it is, and need not. */
  readonly user: User | undefined;
  /** The client came to the cluster port. */
  readonly redirect: boolean;
  readonly socket: { readonly remoteAddress: string };
}
