import type { ScheduledWork } from "../../execution/admission/index.ts";
import { NIL, type Reply, replyBytes } from "../../execution/commands/index.ts";
import { INPUT_BYTES_EXEMPT } from "../../execution/resp/index.ts";
import { type EncodedMessages, SHARED_BYTES_MIN } from "../pubsub/index.ts";
import { CommandIntake } from "./command-intake.ts";
import type { LocalCommands } from "./handlers/index.ts";
import { RequestSender } from "./request-sender.ts";
import {
  type ClientSocket,
  CONNECTION_OUTPUT_BYTES_PAUSE,
  type InFlightRequest,
  TO_COORDINATOR,
} from "./requests/index.ts";
import {
  CLIENTS_PER_ITERATION_MIN,
  Client,
  COMMANDS_PER_CLOCK_CHECK,
  MONITOR_OUTPUT_BYTES_MAX,
  type SharedState,
} from "./state/index.ts";
import { ExecRequest } from "./transactions/index.ts";

/**
 * During a shutdown, a connection closes after it has been idle this long. That gives a cluster client the time to
 * follow a MOVED to another node.
 */
export const SHUTDOWN_IDLE_MS = 200;

const OK_BYTES = "+OK\r\n".length;
const QUEUED_BYTES = "+QUEUED\r\n".length;
/** For a transaction with more replies than this, one more write to the socket makes no difference. */
const DELAYED_BYTES_MAX = 1_024;

/**
 * One client's connection. This class controls the flow: when commands start, when replies are written to the socket,
 * when the socket is paused, and when it closes. `CommandIntake` decides how each command runs. The base class `Client`
 * holds the client's state, and `SharedState` holds what all connections of the node share.
 *
 * Input goes to `parser`. While an earlier command waits to start, new input stays unparsed in `backlog` instead. A
 * command is in flight from its start until it has its reply. `replies` puts the replies in order, and encodes them
 * into the buffer `replies.out`. A large reply goes to `replies.streamed`, which sends it piece by piece.
 *
 * Nearly every event leads to `#processInput`, either at once or at the end of the event-loop iteration. That method
 * starts commands as long as the client reads its replies and no limit is reached. It closes the connection only
 * after every accepted command has its reply. `kill`, in contrast, closes it at once.
 */
export class Connection extends Client implements ScheduledWork {
  readonly #shared: SharedState;
  readonly #intake: CommandIntake;
  readonly #sender: RequestSender;
  #isProcessingInput = false;
  /** `onIterationEnd` will be called at the end of this event-loop iteration. */
  #isScheduled = false;
  #isSocketPaused = false;
  /** There is input that could not be processed yet. */
  #hasWaitingInput = false;
  /** No further commands are accepted. The socket closes when the commands in flight have their replies. */
  #isClosing = false;
  /** New input is ignored, because the client has closed its side or the shutdown deadline has passed. */
  #isInputEnded = false;
  /** The node is shutting down. The socket closes as soon as the client is idle. */
  #isShuttingDown = false;
  /** Messages were added since the limits on unread output were last checked. */
  #hasNewMessages = false;
  /** The size of the node's backlog that `catchUp` has added at once. The client has had no time to read that. */
  #excusedBytes = 0;

  constructor(id: number, socket: ClientSocket, redirect: boolean, shared: SharedState, localCommands: LocalCommands) {
    super(id, socket, redirect, shared, shared.access, shared.serverInfo.wallMs(), shared.nowMs);
    this.#shared = shared;
    this.#sender = new RequestSender(this, shared);
    this.#intake = new CommandIntake(this, shared, localCommands, this.#sender);
  }

  // --- Events of the socket

  /** Takes ownership of the chunk. The caller must not modify it afterwards. */
  onData(chunk: Uint8Array): void {
    if (this.closed || this.#isClosing || this.#isInputEnded) return;
    this.activeMs = this.#shared.nowMs;
    this.inputBytes += chunk.length;
    this.#shared.inputBytes += chunk.length;
    // Input in the backlog normally pauses the socket. Most clients never have any, because commands rarely wait
    // beyond the current event-loop iteration.
    if (this.#hasWaitingInput || this.backlog.bytes > 0) this.backlog.push(chunk);
    else this.parser.push(chunk);
    this.#processInput();
  }

  /** The socket's output buffer has drained. */
  onDrain(): void {
    this.replies.onSocketDrained();
    // The sockets of all subscribers may drain together, so their queues are written in a time slice.
    if (this.retainedBytes > 0) this.#scheduleAndRequestIteration();
    else this.#processInput();
  }

  /** The client has closed its side. The commands that it has sent still get replies, but none of them blocks. */
  onEnd(): void {
    this.#isInputEnded = true;
    this.isHalfClosed = true;
    this.#processInput();
  }

  /** The socket is closed. Commands in flight still execute, and their replies are discarded. */
  onClose(): void {
    if (this.closed) return;
    this.closed = true;
    this.onAttemptEnd?.(false);
    this.#sender.close();
    this.#intake.close();
    // An escalated write may have waited for a dropped read, which will not be repeated now.
    if (this.requests.hasEscalated || !this.#intake.deferred.isEmpty) this.#scheduleAndRequestIteration();
    this.replies.streamed.clear();
    this.replies.output.clear();
    this.#shared.pubsub.unread.forget(this);
    this.#shared.pubsub.publishers.remove(this);
    this.#shared.pubsub.hold.forget(this);
    if (this.subscriber !== undefined) this.#shared.pubsub.unsubscribeAll(this.subscriber);
    this.#shared.tracking.disable(this);
    if (this.isMonitor) this.#shared.monitors.remove(this);
    this.#shared.remove(this);
  }

  // --- Shutdown of the node

  /**
   * Starts a graceful shutdown. The connection keeps serving until it has nothing in flight and has been idle for
   * SHUTDOWN_IDLE_MS. A client that waits for replies, or is being redirected to another node, therefore loses nothing.
   */
  beginShutdown(): void {
    this.#isShuttingDown = true;
    this.#shared.isShuttingDown = true;
    // Release the commands that wait for the end of CLIENT PAUSE, or for a newly started node to load the ACL users.
    this.#shared.unpause();
    this.#shared.stopAwaitingUsers();
    this.#processInput();
  }

  /** Ends a graceful shutdown. The commands that have already arrived get replies, and then the connection closes. */
  onShutdownDeadline(): void {
    this.#isInputEnded = true;
    this.#processInput();
  }

  // --- Events of the node

  override onIterationEnd(): void {
    this.#isScheduled = false;
    this.#sender.resendEscalated();
    this.#processInput();
  }

  /** A request has its reply. Encodes that reply if it is next in order, and the later replies that waited for it. */
  override onCompleted(request: InFlightRequest, reply: Reply): void {
    if (!this.closed && this.replies.isTooLargeToBuffer(request, reply))
      return this.onPostponed(request, replyBytes(reply));
    request.markAnswered(reply);
    this.#shared.timer.completed(request);
    if (request.group === TO_COORDINATOR) {
      const transaction = request instanceof ExecRequest ? request.events : undefined;
      this.#shared.commandEvents.onCoordinatorReply(this, reply, transaction, request.sessionHeader);
    }
    // MONITOR also shows the commands that a script calls. The shard lists them in the reply if `traced` is set.
    if (request.traced) this.#shared.monitors.showScriptCalls(this, reply, this.#shared.serverInfo.wallMs());
    this.#sender.onCompleted(request);
    if (this.requests.hasEscalated) this.#scheduleAndRequestIteration();
    if (this.inbox !== undefined) this.catchUp();
    if (!this.#intake.deferred.isEmpty) this.#schedule();
    if (this.closed) return;
    if (!this.replies.complete(request)) {
      // The reply has to wait for an earlier one. But the next command may have waited only for this request to
      // complete, so try again to start it. `CommandIntake` calls a command that waits to start "held".
      if (this.#intake.hasHeldCommand) this.#schedule();
      return;
    }
    // If the request has completed synchronously, inside `#processInput`, that method writes the reply.
    if (this.#isProcessingInput) return;
    // The node is in the middle of completing requests, so no new command may start yet. The connection continues at
    // the end of the iteration, and then writes all its new replies together, unless they exceed 1 MiB before then.
    if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
    this.#schedule();
  }

  /** The shard could not run the request. `onIterationEnd` sends it again. */
  override onEscalated(request: InFlightRequest, reply: Reply): void {
    this.replies.repeatReadsAfter(request);
    request.markEscalated();
    this.#sender.onEscalated(request, reply);
    this.#scheduleAndRequestIteration();
  }

  /**
   * The node is retrying a read, for example after a change of leader. The retry may see newer data than the reads that
   * the client sent after it, so those reads must be repeated.
   */
  override onRetried(request: InFlightRequest): void {
    if (request.isLogged || request.unwanted) return;
    this.replies.repeatReadsAfter(request);
    this.#schedule();
  }

  /** A read's reply, which is `bytes` long, is out of date or does not fit into memory. The read is repeated later. */
  override onPostponed(request: InFlightRequest, bytes: number): void {
    // The client has disconnected, so the read need not be repeated.
    if (this.closed) return request.complete(NIL);
    this.replies.repeatReadsAfter(request);
    request.markDropped(bytes);
    this.#schedule();
  }

  /** Identifies this client to admission control, which shares the node's time fairly among clients. */
  get client(): number {
    return this.id;
  }

  /**
   * Admission control has made the client's next command wait, and calls this when it is the client's turn. The command
   * then asks for admission again. The result is always true, which removes the client from admission control's queue.
   * If the command cannot start for another reason, a later `#processInput` retries it.
   */
  runTimeSlice(): boolean {
    this.#processInput();
    return true;
  }

  // --- For command handlers, pub/sub and the code that enforces limits on clients (`Client` documents these methods)

  override push(messages: EncodedMessages, overtakesReplies: boolean): void {
    if (this.closed) return;
    this.append(messages, overtakesReplies);
    // When many clients wait for their turn, their copies of the messages would add up.
    const isCrowded = this.#shared.scheduledCount > CLIENTS_PER_ITERATION_MIN;
    if (this.replies.out.length > (isCrowded ? SHARED_BYTES_MIN : CONNECTION_OUTPUT_BYTES_PAUSE)) this.#writeOutput();
    this.#scheduleAndRequestIteration();
  }

  /** Unless it `overtakesReplies`, a message is never sent before the reply to the command that published it. */
  override append(messages: EncodedMessages, overtakesReplies: boolean): void {
    this.#hasNewMessages = true;
    // A closing connection waits for its queued output, so new output could keep it open. It gets only the invalidations
    // and MONITOR lines that accompany its last replies, and none once it has lost its user.
    if (this.#isClosing && !(overtakesReplies && this.hasPendingCommands && this.user !== undefined)) return;
    if (overtakesReplies) return this.replies.pushAhead(messages);
    // During `#processInput`, the message comes from a command of this same client.
    if (this.#isProcessingInput) this.replies.pushAfterReply(messages);
    else this.replies.push(messages);
  }

  override writeOutput(): void {
    this.#writeOutput();
    // A client that has stopped reading is stalled from now on.
    if (this.replies.isBackedUp && !this.closed) this.#scheduleAndRequestIteration();
  }

  override catchUp(): void {
    if (this.inbox === undefined || this.closed) return;
    const bytes = this.#shared.pubsub.backlog.catchUp(this);
    if (bytes === 0) return;
    this.#excusedBytes = Math.max(this.#excusedBytes, bytes);
    if (!this.#isProcessingInput) this.#scheduleAndRequestIteration();
  }

  override revokeAccess(): void {
    this.user = undefined;
    this.#shared.closedProxied.add(this.proxyToken);
    this.#closeAfterStartedCommands();
  }

  override dismiss(error: Reply): boolean {
    if (this.#isClosing) return false;
    this.#closeAfterStartedCommands();
    this.blockedBy?.unblock?.(error);
    return true;
  }

  #closeAfterStartedCommands(): void {
    this.#intake.dropHeld();
    this.#isClosing = true;
    this.#scheduleAndRequestIteration();
  }

  override get hasPendingCommands(): boolean {
    return this.replies.length > 0 || !this.replies.streamed.isEmpty || this.#intake.hasHeldCommand;
  }

  override get waitsForNode(): boolean {
    const waits = this.hasPendingCommands || this.#hasWaitingInput || this.#shared.inputTurns.isWaiting(this);
    return waits && this.socket.pendingBytes === 0;
  }

  override kill(): void {
    this.closeAfterReplies();
    this.#shared.closingSockets.destroy(this.socket);
    this.onClose();
  }

  override wake(): void {
    this.#schedule();
  }

  override closeAfterReplies(): void {
    this.#shared.closedProxied.add(this.proxyToken);
    this.#isClosing = true;
  }

  // --- Processing input and writing output

  /** Starts commands until the input is used up or a command must wait, and then writes the replies to the socket. */
  #processInput(): void {
    if (this.#isProcessingInput) return;
    if (this.closed) return this.#intake.deferred.runDue();
    // A node that has just started does not know yet whether this client needs a password.
    if (this.user === undefined && this.#shared.access.isAwaitingUsers) {
      this.#hasWaitingInput = this.hasPartialInput;
      this.#applyBackpressure();
      return;
    }
    // The socket may take all queued output, and then reports no further drain that would start the next command.
    if (this.retainedBytes > 0) this.#writeOutput();
    if (this.closed) return;
    // A client is *stalled* while it does not read its replies or is blocked, and a long stall can disconnect it. The
    // timer is reset here, so that a new stall caused by the commands below is not added to one that has just ended.
    if (!this.#isStalled()) this.backlog.setStalled(false);
    // The messages that have reached the node precede the replies to new commands, and the end of the connection.
    if (this.inbox !== undefined && this.#mayReplyOrClose()) this.catchUp();
    this.#isProcessingInput = true;
    this.#intake.deferred.runDue();
    let mayHaveMoreInput = true;
    for (let started = 1; mayHaveMoreInput && !this.#isClosing && this.#intake.mayStart; started += 1) {
      mayHaveMoreInput = this.#intake.startNext();
      // The command may have published to this same client.
      if (this.inbox !== undefined && mayHaveMoreInput) this.catchUp();
      this.replies.endCommand();
      if (this.replies.out.length > CONNECTION_OUTPUT_BYTES_PAUSE) this.#writeOutput();
      if (started % COMMANDS_PER_CLOCK_CHECK === 0 && this.#shared.timeSlice.isOver) {
        this.#scheduleAndRequestIteration();
        break;
      }
    }
    this.#isProcessingInput = false;
    this.#hasWaitingInput = mayHaveMoreInput || this.#intake.hasHeldCommand;
    this.#writeOutput();
    if (this.requests.hasReadsToRepeat && !this.replies.isBackedUp) {
      this.#sender.repeatReads();
      // A repeated read fails at once if the ACL rules no longer allow it, and that error must be written too.
      this.#writeOutput();
    }
    const isDone = !this.hasPendingCommands && this.#shouldClose(mayHaveMoreInput);
    if (isDone) this.#isClosing = true;
    this.#applyBackpressure();
    if (isDone && this.retainedBytes === 0) this.socket.close();
    // A client that has closed its side must not stay in a blocking command, or for long in a queue.
    else if (this.isHalfClosed && this.asyncReply !== undefined) {
      this.asyncReply.isHalfClosed = true;
      this.asyncReply.unblock?.();
    }
  }

  #mayReplyOrClose(): boolean {
    if (this.replies.isBackedUp) return false;
    return this.#intake.hasHeldCommand || this.hasPartialInput || this.#isInputEnded || this.#isShuttingDown;
  }

  /** Pauses or resumes the socket. */
  #applyBackpressure(): void {
    if (this.#isClosing) this.backlog.clear();
    this.backlog.setStalled(this.#isStalled());
    // A connection that accepts no more commands still reads its input, and discards it. Otherwise a client that is
    // still writing would never get to read its last replies. Closing a socket with unread input would also reset the
    // connection.
    const discards = this.#isClosing || this.#isInputEnded;
    // A lane carries the commands of many clients, and none of them is very long.
    const isActive = !discards && this.lane === undefined && !this.closed && !this.#isStalled();
    const isSending = isActive && !this.#hasWaitingInput && this.parser.bufferedBytes > INPUT_BYTES_EXEMPT;
    const hasTurn = this.#shared.inputTurns.mayRead(this, isSending, isActive && this.#hasWaitingInput);
    const shouldRead = discards || (hasTurn && this.backlog.acceptsMore && !this.#mustStayPaused());
    const isReading = !this.#isSocketPaused;
    if (shouldRead === isReading) return;
    this.#isSocketPaused = !shouldRead;
    if (shouldRead) this.socket.resume();
    else this.socket.pause();
  }

  /**
   * Room in the backlog does not always resume the socket. If the parser still holds commands that wait to start, new
   * input could not be processed either. The exception is a stalled client (see below).
   */
  #mustStayPaused(): boolean {
    return this.#isSocketPaused && this.#hasWaitingInput && !this.#isStalled();
  }

  /**
   * A client is stalled if its commands wait for something that the node does not control. Either the client does not
   * read its replies, or it is in a blocking command. CLIENT PAUSE is not a stall, because it ends at a known time.
   *
   * The socket of a stalled client is still read, into the backlog and within limits, for two reasons:
   * - Some clients write a whole pipeline before they read a reply. Pausing their socket would cause a deadlock.
   * - The node must notice that a client in BLPOP has disconnected, so that the next element goes to another client.
   */
  #isStalled(): boolean {
    return this.replies.isBackedUp || this.blockedBy !== undefined;
  }

  #shouldClose(mayHaveMoreInput: boolean): boolean {
    if (this.#isClosing) return true;
    return (
      !mayHaveMoreInput && (this.#isInputEnded || (this.#isShuttingDown && !this.hasPartialInput && this.#isIdle()))
    );
  }

  /** Closing right after a reply could lose the next command, which the client sends as soon as it sees that reply. */
  #isIdle(): boolean {
    return this.#shared.nowMs - this.activeMs >= SHUTDOWN_IDLE_MS;
  }

  /** Schedules a call of `onIterationEnd` for the end of the current or the next event-loop iteration. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#shared.schedule(this);
  }

  /**
   * The event loop runs an iteration only on request. `#schedule` alone is therefore enough only if an iteration is
   * certain to follow. Use this method if none may be running, or if the current one may already be ending.
   */
  #scheduleAndRequestIteration(): void {
    this.#schedule();
    this.#shared.node.requestIteration();
  }

  /**
   * Writes the encoded replies to the socket. Of a large reply, only one piece is written. The next piece follows in
   * the next event-loop iteration, or when the socket has drained.
   */
  #writeOutput(): void {
    if (this.closed) return;
    const { replies } = this;
    const wasStreaming = !replies.streamed.isEmpty;
    if (!wasStreaming && this.#hasOnlyStartOfTransaction()) return;
    try {
      this.#shared.outputBytes += replies.writeToSocket();
    } catch (error) {
      // A part of the reply may have been sent, so no error can follow it.
      this.#shared.node.exceptions.contain(error, "reply", this.lastCommand?.name ?? "unknown");
      return this.kill();
    }
    if (this.#hasNewMessages) this.#checkUnread();
    else this.#shared.pubsub.unread.update(this);
    if (!wasStreaming) return;
    this.activeMs = this.#shared.nowMs;
    // If a piece is left but the socket is full, `onDrain` continues instead.
    if (!replies.streamed.isEmpty && !replies.streamed.maySend) return;
    this.#scheduleAndRequestIteration();
  }

  /**
   * Whether the output consists of the OK and QUEUED replies of a transaction that has arrived whole and is in flight.
   * They wait for the reply to EXEC, which saves a write to the socket. No other reply is ever delayed.
   */
  #hasOnlyStartOfTransaction(): boolean {
    const { first, out, output, isBackedUp } = this.replies;
    if (!(first instanceof ExecRequest) || this.proxyToken !== undefined || this.#hasNewMessages) return false;
    const bytes = OK_BYTES + QUEUED_BYTES * first.queuedCount;
    return out.length === bytes && bytes <= DELAYED_BYTES_MAX && output.queuedBytes === 0 && !isBackedUp;
  }

  /** Closes a client that does not read its messages. Output is unread only if a write to the socket has been tried. */
  #checkUnread(): void {
    this.#hasNewMessages = false;
    const { unsentBytes } = this;
    this.#excusedBytes = Math.min(this.#excusedBytes, unsentBytes);
    if (this.isMonitor && unsentBytes - this.#excusedBytes > MONITOR_OUTPUT_BYTES_MAX) this.kill();
    else this.#shared.pubsub.unread.check(this, this.#excusedBytes);
  }
}
