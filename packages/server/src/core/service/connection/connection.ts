import type { ScheduledWork } from "../../execution/admission/index.ts";
import { NIL, type Reply } from "../../execution/commands/index.ts";
import type { PushedMessage } from "../pubsub/index.ts";
import { CommandIntake } from "./command-intake.ts";
import type { LocalCommands } from "./handlers/index.ts";
import { RequestSender } from "./request-sender.ts";
import type { ClientSocket, InFlightRequest } from "./requests/index.ts";
import { CONNECTION_OUTPUT_BYTES_PAUSE } from "./requests/index.ts";
import { Client, COMMANDS_PER_CLOCK_CHECK, type SharedState } from "./state/index.ts";

/** During shutdown, a connection closes after it has been idle this long. Its client has been redirected by then. */
export const SHUTDOWN_IDLE_MS = 200;

/**
 * One client's connection. It decides when commands are read, when replies are flushed, and when the socket closes. The
 * connection feeds input to `CommandIntake` as long as the client reads its replies and no limit is reached, and closes
 * only after every accepted command has its reply.
 */
export class Connection extends Client implements ScheduledWork {
  readonly #shared: SharedState;
  readonly #intake: CommandIntake;
  readonly #sender: RequestSender;
  #isProcessingInput = false;
  /** The connection is scheduled to run at the end of this event-loop iteration. */
  #isScheduled = false;
  #isSocketPaused = false;
  /** There is input that could not be processed yet. */
  #hasWaitingInput = false;
  /** No further commands are accepted. The socket closes when the commands in flight have their replies. */
  #isClosing = false;
  /** New input is ignored, because the client has closed its side or the shutdown deadline has passed. */
  #isInputEnded = false;
  /** The client has closed its side, so it may no longer read the reply to a blocking command. */
  #isHalfClosed = false;
  /** The node is shutting down. The socket closes as soon as the client is idle. */
  #isShuttingDown = false;

  constructor(id: number, socket: ClientSocket, redirect: boolean, shared: SharedState, localCommands: LocalCommands) {
    super(id, socket, redirect, shared, shared.access, shared.serverInfo.wallMs(), shared.nowMs);
    this.#shared = shared;
    this.#sender = new RequestSender(this, shared);
    this.#intake = new CommandIntake(this, shared, localCommands, this.#sender);
  }

  /** Sends a pub/sub message, but never before the reply to the command that published it. */
  override push(message: PushedMessage): void {
    if (this.closed || this.#isClosing) return;
    if (this.#isProcessingInput) return this.replies.pushAfterReply(message);
    if (!this.replies.push(message)) return;
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
    this.#scheduleIteration();
  }

  override pushAhead(message: PushedMessage): void {
    for (const bytes of message.bytes(3)) this.replies.out.encoded(bytes);
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
    this.#scheduleIteration();
  }

  override revokeAccess(): void {
    this.user = undefined;
    this.#intake.dropHeld();
    this.closeAfterReplies();
    this.#scheduleIteration();
  }

  override get hasPendingCommands(): boolean {
    return this.replies.length > 0 || !this.replies.streamed.isEmpty || this.#intake.hasHeldCommand;
  }

  override sendUnsolicited(reply: Reply): void {
    this.replies.out.reply(reply);
    this.#scheduleIteration();
  }

  override kill(): void {
    this.#isClosing = true;
    this.socket.destroy();
    this.onClose();
  }

  override wake(): void {
    this.#schedule();
  }

  /** This client's id in admission control, which shares the node's time fairly among clients. */
  get client(): number {
    return this.id;
  }

  /**
   * Admission control calls this when the waiting command may request admission again. If the command cannot start now,
   * it is retried the next time the connection runs.
   */
  runTimeSlice(): boolean {
    this.#processInput();
    return true;
  }

  /** Takes ownership of the chunk. The caller must not modify it afterwards. */
  onData(chunk: Uint8Array): void {
    if (this.closed || this.#isClosing || this.#isInputEnded) return;
    this.activeMs = this.#shared.nowMs;
    this.inputBytes += chunk.length;
    this.#shared.inputBytes += chunk.length;
    // Input that cannot be processed yet goes into the backlog, a buffer of unparsed bytes. The socket is paused when
    // the backlog is full. A command rarely waits beyond the current event-loop iteration, so only a client that keeps
    // sending fills the backlog.
    if (this.#hasWaitingInput || this.backlog.bytes > 0) this.backlog.push(chunk);
    else this.parser.push(chunk);
    this.#processInput();
  }

  /** The socket's output buffer has drained. */
  onDrain(): void {
    this.replies.onSocketDrained();
    this.#processInput();
  }

  /**
   * The client closed its side. Commands that it already sent still get replies, but blocking commands stop blocking.
   */
  onEnd(): void {
    this.#isInputEnded = true;
    this.#isHalfClosed = true;
    this.#processInput();
  }

  /** The socket is closed. Commands in flight still execute, and their replies are discarded. */
  onClose(): void {
    if (this.closed) return;
    this.closed = true;
    this.#sender.close();
    this.#intake.close();
    this.replies.streamed.clear();
    if (this.subscriber !== undefined) this.#shared.pubsub.unsubscribeAll(this.subscriber);
    this.#shared.tracking.disable(this);
    if (this.isMonitor) this.#shared.monitors.remove(this);
    this.#shared.remove(this);
  }

  override closeAfterReplies(): void {
    this.#isClosing = true;
  }

  /**
   * Starts a graceful shutdown. The connection keeps serving until it has nothing in flight and has been idle for a
   * moment, so that a client that is being redirected or is waiting for replies loses nothing.
   */
  beginShutdown(): void {
    this.#isShuttingDown = true;
    this.#shared.isShuttingDown = true;
    this.#shared.unpause();
    this.#shared.stopAwaitingUsers();
    this.#processInput();
  }

  /**
   * The shutdown deadline has passed. Commands that have already arrived get replies, and then the connection closes.
   */
  onShutdownDeadline(): void {
    this.#isInputEnded = true;
    this.#processInput();
  }

  override onIterationEnd(): void {
    this.#isScheduled = false;
    this.#sender.resendEscalated();
    this.#processInput();
  }

  /** A request has completed. Writes its reply, and the later replies that were waiting for it. */
  override onCompleted(request: InFlightRequest): void {
    this.#shared.requestsInFlight -= 1;
    if (!this.closed && this.replies.dropReplyIfNeeded(request)) return this.#schedule();
    this.#shared.timer.completed(request);
    if (request.traced)
      this.#shared.monitors.showScriptCalls(this, request.reply as Reply, this.#shared.serverInfo.wallMs());
    this.#sender.onCompleted(request);
    if (this.#sender.hasEscalated) this.#scheduleIteration();
    if (this.closed) return;
    if (!this.replies.complete(request)) {
      // The reply waits for an earlier one, but this request may have been all that kept the next command from
      // starting.
      if (this.#intake.hasHeldCommand) this.#schedule();
      return;
    }
    if (this.#isProcessingInput) return;
    // No new command may start while the node is completing requests. The connection continues at the end of the
    // iteration.
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
    this.#schedule();
  }

  /** The shard has escalated the request, that is, handed it back unexecuted for the cross-shard coordinator to run. */
  override onEscalated(request: InFlightRequest): void {
    this.#sender.onEscalated(request);
    this.#scheduleIteration();
  }

  override onRetried(request: InFlightRequest): void {
    // A retried read may see newer data than the reads of the same shard that were sent after it, so those later reads
    // must be repeated. If this read is itself marked for repetition (`mustRepeat`), there is nothing to do: the later
    // reads were marked together with it, and no command has started since.
    if (this.closed || request.isWrite || request.mustRepeat) return;
    this.replies.repeatReadsAfter(request);
    this.#schedule();
  }

  /** No buffer had room for the read's reply, which is `bytes` long. The read is repeated later. */
  override onPostponed(request: InFlightRequest, bytes: number): void {
    // The client has disconnected, so the read need not be repeated.
    if (this.closed) return request.complete(NIL);
    this.#shared.requestsInFlight -= 1;
    this.replies.postpone(request, bytes);
    this.#schedule();
  }

  /** Starts commands until the input is used up or a command must wait, and then flushes the replies. */
  #processInput(): void {
    if (this.#isProcessingInput || this.closed) return;
    if (this.user === undefined && this.#shared.access.isAwaitingUsers) {
      this.#hasWaitingInput = this.hasPartialInput;
      this.#applyBackpressure();
      return;
    }
    // If the client is no longer stalled (see `#isStalled`), record that now. The commands below may stall the client
    // again, and the two stalls must not be timed as one.
    if (!this.#isStalled()) this.backlog.setStalled(false);
    this.#isProcessingInput = true;
    let more = true;
    for (let taken = 1; more && !this.#isClosing && this.#intake.mayStart; taken += 1) {
      more = this.#intake.startNext();
      this.replies.endCommand();
      if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
      if (taken % COMMANDS_PER_CLOCK_CHECK === 0 && this.#shared.timeSlice.isOver) {
        this.#scheduleIteration();
        break;
      }
    }
    this.#isProcessingInput = false;
    this.#hasWaitingInput = more || this.#intake.hasHeldCommand;
    this.#writeOutput();
    if (this.replies.readsToRepeat > 0 && !this.replies.isBackedUp) {
      this.#sender.repeatReads();
      // Reads that the user's ACL rules no longer allow have just been rejected.
      this.#writeOutput();
    }
    const isDone = !this.hasPendingCommands && this.#shouldClose(more);
    if (isDone) this.#isClosing = true;
    this.#applyBackpressure();
    if (isDone) this.socket.close();
    else if (this.#isHalfClosed) this.blockedBy?.unblock?.();
  }

  /** Pauses or resumes the socket. */
  #applyBackpressure(): void {
    if (this.#isClosing) this.backlog.clear();
    this.backlog.setStalled(this.#isStalled());
    // Input that will not be executed is read and discarded. Otherwise a client that is still writing would never get
    // to read its last replies, and closing a socket with unread input resets the connection.
    const reads = this.#isClosing || this.#isInputEnded || (this.backlog.acceptsMore && !this.#mustStayPaused());
    if (reads !== this.#isSocketPaused) return;
    this.#isSocketPaused = !reads;
    if (reads) this.socket.resume();
    else this.socket.pause();
  }

  /**
   * Whether a paused socket must stay paused although its backlog has room. That is the case while the commands that
   * have moved from the backlog into the parser still wait to start.
   */
  #mustStayPaused(): boolean {
    return this.#isSocketPaused && this.#hasWaitingInput && !this.#isStalled();
  }

  /**
   * A client is stalled if it waits for something outside the node's control: it does not read its replies, or it is in
   * a blocking command. The socket of a blocked client must still be read to notice a disconnect, so that the element
   * that the client was waiting for goes to another client. CLIENT PAUSE is not a stall, because it ends at a known
   * time.
   */
  #isStalled(): boolean {
    return this.replies.isBackedUp || this.blockedBy !== undefined;
  }

  #shouldClose(more: boolean): boolean {
    if (this.#isClosing) return true;
    return !more && (this.#isInputEnded || (this.#isShuttingDown && !this.hasPartialInput && this.#isIdle()));
  }

  /** Closing right after a reply could lose the next command, which the client sends as soon as it sees that reply. */
  #isIdle(): boolean {
    return this.#shared.nowMs - this.activeMs >= SHUTDOWN_IDLE_MS;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#shared.schedule(this);
  }

  /**
   * Like `#schedule`, but also requests an event-loop iteration. The caller may be running between two iterations, or
   * at the end of one.
   */
  #scheduleIteration(): void {
    this.#schedule();
    this.#shared.node.requestIteration();
  }

  /**
   * Writes the encoded replies to the socket. A large reply is sent in pieces, and continues in the next event-loop
   * iteration, or when the socket has drained.
   */
  #writeOutput(): void {
    const { replies } = this;
    const wasStreaming = !replies.streamed.isEmpty;
    this.#shared.outputBytes += replies.writeToSocket();
    if (!wasStreaming) return;
    this.activeMs = this.#shared.nowMs;
    if (!replies.streamed.isEmpty && !replies.streamed.maySend) return;
    this.#scheduleIteration();
  }
}
