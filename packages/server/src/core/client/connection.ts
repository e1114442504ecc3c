import { NIL, type Reply } from "../command/index.ts";
import type { Turn } from "../gate/index.ts";
import type { PushedMessage } from "../pubsub/index.ts";
import type { LocalAnswers } from "./answers/index.ts";
import { CommandIntake } from "./command-intake.ts";
import type { ClientSocket, OpenRequest } from "./requests/index.ts";
import { CONNECTION_OUTPUT_BYTES_PAUSE } from "./requests/index.ts";
import { Client, COMMANDS_PER_CLOCK_LOOK, type Shared } from "./state/index.ts";

/** When a node ends, a connection closes after it was silent for so long: its client was told where to go. */
export const RETIRED_SILENT_MS = 200;

/**
 * A client's connection: when its commands are taken, when its replies leave, and when it closes. Gives the input to
 * `CommandIntake` as long as the client takes the replies and nothing else speaks against it, and closes when all that was
 * taken is answered.
 */
export class Connection extends Client implements Turn {
  readonly #shared: Shared;
  readonly #intake: CommandIntake;
  #running = false;
  /** Listed with `Shared` for the end of this pass. */
  #listed = false;
  #paused = false;
  /** There is input that could not be taken yet. */
  #waiting = false;
  /** No further commands; the socket closes when the open ones are answered. */
  #finishing = false;
  /** The client has closed its side, or has had its time: what arrives from now on is not taken. */
  #ended = false;
  /** The client has closed its side: perhaps nobody is there to take what it waits for. */
  #left = false;
  /** The node stops: the socket closes at the first moment that suits the client. */
  #retiring = false;

  constructor(id: number, socket: ClientSocket, redirect: boolean, shared: Shared, answers: LocalAnswers) {
    super(id, socket, redirect, shared, shared.access, shared.facts.wallMs(), shared.nowMs);
    this.#shared = shared;
    this.#intake = new CommandIntake(this, shared, answers);
  }

  /** Sends a channel's message, but never before the reply of the command that published it. */
  override push(message: PushedMessage): void {
    if (this.closed || this.#finishing) return;
    if (this.#running) return this.replies.pushOwn(message);
    if (!this.replies.push(message)) return;
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#flush();
    this.#list();
    this.#shared.node.requestPass();
  }

  override dismiss(): void {
    this.user = undefined;
    this.#intake.dropHeld();
    this.finish();
    this.#list();
    this.#shared.node.requestPass();
  }

  override get busy(): boolean {
    return this.replies.length > 0 || this.#intake.holds;
  }

  override tell(reply: Reply): void {
    this.replies.out.reply(reply);
    this.#list();
    this.#shared.node.requestPass();
  }

  override kill(): void {
    this.#finishing = true;
    this.socket.destroy();
    this.onClose();
  }

  override wake(): void {
    this.#list();
  }

  /** Under which the gate keeps account of what the client costs. */
  get client(): number {
    return this.id;
  }

  /** What waits at the gate asks again; if it can not now, it does when it can. */
  takeTurn(): boolean {
    this.#run();
    return true;
  }

  /** Takes the chunk over: nobody may write into it afterwards. */
  onData(chunk: Uint8Array): void {
    if (this.closed || this.#finishing || this.#ended) return;
    this.activeMs = this.#shared.nowMs;
    this.inputBytes += chunk.length;
    this.#shared.inputBytes += chunk.length;
    // Most waits end within the pass, so only a client that goes on sending gets a backlog, and with it backpressure.
    if (this.#waiting || this.backlog.bytes > 0) this.backlog.push(chunk);
    else this.parser.push(chunk);
    this.#run();
  }

  /** The client has read everything. */
  onDrain(): void {
    this.replies.drained();
    this.#run();
  }

  /** The client closed its side; what it sent before is still answered, but nothing is waited for any more. */
  onEnd(): void {
    this.#ended = true;
    this.#left = true;
    this.#run();
  }

  /** The socket is gone. What is open goes on, unheard. */
  onClose(): void {
    if (this.closed) return;
    this.closed = true;
    this.#intake.close();
    if (this.subscriber !== undefined) this.#shared.pubsub.end(this.subscriber);
    if (this.monitors) this.#shared.monitors.remove(this);
    this.#shared.remove(this);
  }

  override finish(): void {
    this.#finishing = true;
  }

  /**
   * A shutdown begins: serves as before, until nothing is open and nothing has arrived for a moment, and closes then. A client
   * that is told to go elsewhere, or waits for its replies, loses nothing.
   */
  retire(): void {
    this.#retiring = true;
    this.#shared.retiring = true;
    this.#shared.unpause();
    this.#shared.stopDeciding();
    this.#run();
  }

  /** A shutdown that can not wait any longer: what has arrived is still answered, then the connection closes. */
  shutDown(): void {
    this.#ended = true;
    this.#run();
  }

  override onPassEnd(): void {
    this.#listed = false;
    this.#run();
  }

  /** A request has its reply: writes it, and those that waited for it. */
  override settled(request: OpenRequest): void {
    this.#shared.openRequests -= 1;
    if (!this.closed && this.replies.dropped(request)) return this.#list();
    this.#shared.timer.answered(request);
    if (request.traced)
      this.#shared.monitors.showScriptCalls(this, request.reply as Reply, this.#shared.facts.wallMs());
    this.#intake.answered(request);
    if (this.closed) return;
    if (!this.replies.settled(request)) {
      // The reply waits for an older one, but the held command may have waited for this request alone.
      if (this.#intake.holds) this.#list();
      return;
    }
    if (this.#running) return;
    // Inside a pass the node is not asked for more; the end of the pass continues.
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#flush();
    this.#list();
  }

  override retried(request: OpenRequest): void {
    // When this read is overtaken already, so are those behind it, and nothing came since.
    if (this.closed || request.write || request.overtaken) return;
    this.replies.overtake(request);
    this.#list();
  }

  override postponed(request: OpenRequest, bytes: number): void {
    // Nobody hears the reply any more.
    if (this.closed) return request.complete(NIL);
    this.#shared.openRequests -= 1;
    this.replies.postponed(request, bytes);
    this.#list();
  }

  /** Takes commands as long as there are any and nothing speaks against it, then sends what has been answered. */
  #run(): void {
    if (this.#running || this.closed) return;
    if (this.user === undefined && this.#shared.access.undecided) {
      this.#waiting = this.unfinished;
      this.#regulateInput();
      return;
    }
    // A stall that has ended must not be taken for the one that may begin below.
    if (!this.#isStalled()) this.backlog.setStalled(false);
    this.#running = true;
    let more = true;
    for (let taken = 1; more && !this.#finishing && this.#intake.mayTake; taken += 1) {
      more = this.#intake.next();
      this.replies.endCommand();
      if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#flush();
      if (taken % COMMANDS_PER_CLOCK_LOOK === 0 && this.#shared.turn.isOver) {
        this.#list();
        this.#shared.node.requestPass();
        break;
      }
    }
    this.#running = false;
    this.#waiting = more || this.#intake.holds;
    this.#flush();
    if (this.replies.repeats > 0 && !this.replies.unread) {
      this.#intake.readAgain();
      // What the client may not read any more has been answered with a refusal.
      this.#flush();
    }
    const over = !this.busy && this.#isOver(more);
    if (over) this.#finishing = true;
    this.#regulateInput();
    if (over) this.socket.close();
    else if (this.#left) this.blockedBy?.unblock?.();
  }

  /** Pauses or resumes the socket. */
  #regulateInput(): void {
    if (this.#finishing) this.backlog.clear();
    this.backlog.setStalled(this.#isStalled());
    // Input that will not be run is read and dropped. Otherwise a client that is still writing would never get to its last replies,
    // and closing a socket with unread input resets it.
    const reads = this.#finishing || this.#ended || (this.backlog.acceptsMore && !this.#keepsPause());
    if (reads !== this.#paused) return;
    this.#paused = !reads;
    if (reads) this.socket.resume();
    else this.socket.pause();
  }

  /** The backlog has moved into the parser, where commands still wait for the node. */
  #keepsPause(): boolean {
    return this.#paused && this.#waiting && !this.#isStalled();
  }

  /**
   * The node cannot end this wait by itself. A blocked client must also be read to notice when it disconnects, so that other
   * clients get what it waits for. CLIENT PAUSE is no stall: it ends at a known time.
   */
  #isStalled(): boolean {
    return this.replies.unread || this.blockedBy !== undefined;
  }

  #isOver(more: boolean): boolean {
    if (this.#finishing) return true;
    return !more && (this.#ended || (this.#retiring && !this.unfinished && this.#isSilent()));
  }

  /** Its next command, sent at the sight of the last reply, could cross with the end of the connection and be lost. */
  #isSilent(): boolean {
    return this.#shared.nowMs - this.activeMs >= RETIRED_SILENT_MS;
  }

  #list(): void {
    if (this.#listed) return;
    this.#listed = true;
    this.#shared.list(this);
  }

  #flush(): void {
    this.#shared.outputBytes += this.replies.flush();
  }
}
