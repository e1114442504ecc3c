import type { User } from "../../access/index.ts";
import type { GroupId } from "../../base/index.ts";
import type { CommandSpec, Later, Reply } from "../../command/index.ts";
import type { Listener, PushedMessage, Subscriber } from "../../pubsub/index.ts";
import { type Admission, type InputBudget, RequestParser, type RespVersion } from "../../resp/index.ts";
import { type ClientSocket, type OpenRequest, ReplyQueue, type RequestOwner, ShardOrder } from "../requests/index.ts";
import { type Backlogs, InputBacklog } from "./input-backlog.ts";

/** What a client has queued behind MULTI, and watches. */
export interface HeldTransaction {
  /** Commands behind MULTI; -1: there was none. */
  readonly queued: number;
  /** Keys. */
  readonly watched: number;
  readonly heldBytes: number;
  /** Forgets all of it. */
  end(): void;
  /** EXEC will run nothing; false: there was no MULTI. */
  abort(): boolean;
  /** Forgets all of it because the node needs the memory: EXEC will say so. */
  giveUp(): void;
}

/** Memory that a client takes, and what waits in it. */
export interface ClientLoad {
  /** Input that was not taken yet, and room for more. */
  readonly bufferedBytes: number;
  readonly spareBytes: number;
  /** Commands behind MULTI; -1: none. */
  readonly queued: number;
  /** What these and the watched keys take. */
  readonly transactionBytes: number;
  /** Keys. */
  readonly watched: number;
  /** Replies that were not given to the socket yet, and the buffer that they are in. */
  readonly outputBytes: number;
  readonly outputCapacityBytes: number;
  /** Replies that wait for older ones. */
  readonly waitingBytes: number;
  /** Commands without an answer. */
  readonly open: number;
}

/**
 * One client: who it is, what it said about itself, what has arrived of its commands, and what it is answered. All that
 * commands, limits and rules look at is here; `Connection` adds what happens, and when.
 */
export abstract class Client implements RequestOwner, Listener {
  readonly id: number;
  /** Is told to go to a shard's leader (MOVED), as cluster clients want it. */
  redirect: boolean;
  /** The client came to the port where that is so until it says otherwise. */
  readonly toCluster: boolean;
  readonly socket: ClientSocket;
  readonly openedMs: number;
  /** What the client says about itself. */
  name = "";
  libraryName = "";
  libraryVersion = "";
  /** READONLY: any replica's answer will do. */
  stale = false;
  /** In which its keys are. */
  database = 0;
  /** The client did not get the database that it asked for, so it has no keys (`refusals/database.ts`). */
  elsewhere = false;
  /** Wrong passwords so far. */
  authFailures = 0;
  /** MONITOR: is shown what other clients send. */
  monitors = false;
  /** When something last arrived; as `Shared.nowMs`. */
  activeMs: number;
  /** Bytes that arrived, and commands that they were. */
  inputBytes = 0;
  commands = 0;
  lastCommand: CommandSpec | undefined;
  /** The answer that it waits for. Undefined as soon as that is there: a reply may be large, and a client idle for long. */
  late: Later | undefined;
  /** Undefined before the first subscription. */
  subscriber: Subscriber | undefined;
  /** Undefined before the first MULTI or WATCH. */
  transaction: HeldTransaction | undefined;
  /** The socket is gone. What is open goes on, unheard. */
  closed = false;

  readonly backlog: InputBacklog;
  readonly parser: RequestParser;
  readonly order: ShardOrder = new ShardOrder();
  readonly replies: ReplyQueue;
  #user: User | undefined;

  constructor(
    id: number,
    socket: ClientSocket,
    redirect: boolean,
    { input, backlogs }: { readonly input: InputBudget; readonly backlogs: Backlogs<Client> },
    access: Admission & { readonly initial: User | undefined },
    openedMs: number,
    nowMs: number,
  ) {
    this.id = id;
    this.socket = socket;
    this.redirect = redirect;
    this.toCluster = redirect;
    this.openedMs = openedMs;
    this.activeMs = nowMs;
    this.backlog = new InputBacklog(this, backlogs);
    this.parser = new RequestParser(input, access);
    this.replies = new ReplyQueue(socket, this.order);
    this.user = access.initial;
  }

  get resp(): RespVersion {
    return this.replies.out.resp;
  }

  set resp(version: RespVersion) {
    this.replies.out.resp = version;
  }

  /** Undefined when the client has to authenticate. */
  get user(): User | undefined {
    return this.#user;
  }

  set user(user: User | undefined) {
    this.#user = user;
    this.parser.stranger = user === undefined;
  }

  get isAuthenticated(): boolean {
    return this.#user !== undefined;
  }

  /** It waits for something that may take for ever, and may be ended: CLIENT UNBLOCK. */
  get blockedBy(): Later | undefined {
    return this.late?.unblock === undefined ? undefined : this.late;
  }

  wrote(group: GroupId): void {
    this.order.wrote(group);
  }

  /** Replies and messages that the system has not taken. */
  get unsentBytes(): number {
    return this.replies.out.length + this.replies.waitingBytes + this.socket.pendingBytes;
  }

  /** Whether the client has reason to be silent: MONITOR, or subscriptions. */
  get listens(): boolean {
    return this.monitors || (this.subscriber !== undefined && this.subscriber.total > 0);
  }

  /** A command has begun to arrive. */
  get unfinished(): boolean {
    return !this.parser.empty || this.backlog.bytes > 0;
  }

  get load(): ClientLoad {
    const { parser, transaction, replies } = this;
    return {
      bufferedBytes: parser.bufferedBytes + this.backlog.bytes,
      spareBytes: parser.spareBytes,
      queued: transaction?.queued ?? -1,
      transactionBytes: transaction?.heldBytes ?? 0,
      watched: transaction?.watched ?? 0,
      outputBytes: replies.out.length,
      outputCapacityBytes: replies.out.capacityBytes,
      waitingBytes: replies.waitingBytes,
      open: replies.length,
    };
  }

  /** Whether a command waits for its answer, or to be taken. */
  abstract get busy(): boolean;
  /** At the end of this pass it is seen what can be taken. */
  abstract wake(): void;
  /** The pass ends, and the client asked for a part of it. */
  abstract onPassEnd(): void;
  /** Sends a channel's message. */
  abstract push(message: PushedMessage): void;
  /** Sends something that is not the reply to a command, between replies. */
  abstract tell(reply: Reply): void;
  /** No further commands; closes when all that are open are answered and sent. */
  abstract finish(): void;
  /** Another client, or a limit, closes it at once. What is open goes on, unheard. */
  abstract kill(): void;
  /** Its user is gone: nothing more is run, nor read again. What is open is still answered, then it closes. */
  abstract dismiss(): void;
  abstract settled(request: OpenRequest): void;
  abstract retried(request: OpenRequest): void;
  abstract postponed(request: OpenRequest, bytes: number): void;
}
