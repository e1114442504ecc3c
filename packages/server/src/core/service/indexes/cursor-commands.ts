/** Runs FT.CURSOR, on this node or on the one that has the cursor. */

import { type CursorCommand, parseCursorCommand } from "../../aggregation/index.ts";
import type { NodeId } from "../../base/index.ts";
import {
  AsyncReply,
  err,
  errorReply,
  INDETERMINATE,
  noEffectError,
  OK,
  parseOrError,
  type Reply,
  searchError,
} from "../../execution/commands/index.ts";
import { CLIENT_QUERY_MS_MAX, type NodeApi } from "../../node/index.ts";
import { pageReply } from "./aggregate-reply.ts";
import type { IndexCaller } from "./caller.ts";
import {
  type CursorAnswer,
  type CursorQuery,
  type Cursors,
  FORWARDED_BYTES_MAX,
  tagOfId,
  tagOfNode,
} from "./cursors.ts";

/** A full link would drop a page, so a node is asked for only a few at a time. */
const IN_FLIGHT_MAX = 2;

const WHY_MISSING = "A cursor ends when it has been idle for MAXIDLE, or when the node that opened it stops";
const UNREACHABLE = "The node that opened it cannot be reached";
const UNANSWERED = errorReply(
  INDETERMINATE.kind,
  "the node with the cursor has not replied, so rows may be lost. Run the aggregation again",
);
const WAITED_TOO_LONG = noEffectError("TRYAGAIN", "Earlier commands are still waiting for the node with the cursor");
const LARGE_ROW = err(
  `a row of more than ${FORWARDED_BYTES_MAX} bytes can be read only on the node that opened the cursor; send FT.CURSOR there, or LOAD fewer fields`,
);

type Caller = Pick<IndexCaller, "resp" | "isRestricted" | "checkPrefixes">;

interface Call {
  readonly command: CursorCommand;
  readonly caller: Caller;
  /** The other nodes with the cursor's tag. */
  readonly nodes: readonly NodeId[];
  readonly startByMs: number;
  readonly reply: AsyncReply;
}

interface Queue {
  /** Oldest first. Each connection has at most one. */
  readonly waiting: Set<Call>;
  inFlight: number;
}

const notFound = ({ deletes, id }: CursorCommand, why: string): Reply =>
  searchError(deletes ? "Cursor does not exist" : `Cursor not found, id: ${id}. ${why}`);

/** Returns undefined if the user is allowed, and the command must now be repeated. */
function replyOf(answer: CursorAnswer, command: CursorCommand, caller: Caller): Reply | undefined {
  switch (answer.kind) {
    case "prefixes":
      return caller.checkPrefixes(answer.prefixes, false);
    case "page":
      return pageReply(answer, caller.resp);
    case "closed":
      return OK;
    case "tooLarge":
      return LARGE_ROW;
    case "missing":
      return notFound(command, WHY_MISSING);
  }
}

export class CursorCommands {
  readonly #node: NodeApi;
  readonly #cursors: Cursors;
  /** One for each tag that has been used, so that a node that hangs delays only its own cursors. */
  readonly #queues: Map<number, Queue> = new Map();

  constructor(node: NodeApi, cursors: Cursors) {
    this.#node = node;
    this.#cursors = cursors;
    node.peerClients.answerWith((query) => {
      const { cursor } = (query ?? {}) as { readonly cursor?: CursorQuery };
      return cursor && cursors.answer(cursor, FORWARDED_BYTES_MAX);
    });
  }

  run(args: readonly Uint8Array[], caller: Caller): Reply | AsyncReply {
    const command = parseOrError(parseCursorCommand, args);
    if ("type" in command) return command;
    if (!this.#cursors.has(command.id)) return this.#forward(command, caller);
    const attempt = (isAllowed: boolean): Reply =>
      replyOf(this.#cursors.answer({ ...command, isAllowed }, Infinity), command, caller) ?? attempt(true);
    return attempt(false);
  }

  #forward(command: CursorCommand, caller: Caller): Reply | AsyncReply {
    const { id: self, map, nowMs } = this.#node;
    const tag = tagOfId(command.id);
    const nodes = [...map.nodes.keys()].filter((node) => node !== self && tagOfNode(node) === tag);
    if (nodes.length === 0) return notFound(command, WHY_MISSING);
    const queue = this.#queues.get(tag) ?? { waiting: new Set(), inFlight: 0 };
    this.#queues.set(tag, queue);
    const reply = new AsyncReply(() => void queue.waiting.delete(call));
    const call: Call = { command, caller, nodes, startByMs: nowMs + CLIENT_QUERY_MS_MAX, reply };
    queue.waiting.add(call);
    this.#startWaiting(queue);
    return reply;
  }

  #startWaiting(queue: Queue): void {
    for (const call of queue.waiting) {
      if (queue.inFlight >= IN_FLIGHT_MAX) return;
      queue.waiting.delete(call);
      const refusal =
        this.#node.nowMs > call.startByMs ? WAITED_TOO_LONG : this.#send(call, queue, !call.caller.isRestricted());
      if (refusal !== undefined) call.reply.complete(refusal);
    }
  }

  /** Returns the reason if nothing has been sent. */
  #send(call: Call, queue: Queue, isAllowed: boolean): Reply | undefined {
    const { command, caller, nodes, reply } = call;
    const refusal = reply.recheck?.();
    if (refusal !== undefined) return refusal;
    const asked = nodes.filter((node) => this.#node.isUp(node));
    const onAnswers = (bodies: readonly unknown[]): void => {
      queue.inFlight -= 1;
      const answers = bodies.filter((body) => Object.hasOwn(body as object, "kind")) as CursorAnswer[];
      const found = answers.find(({ kind }) => kind !== "missing");
      const answer = found ?? (answers.length === asked.length ? { kind: "missing" } : undefined);
      const isLost = answer === undefined || reply.isClientGone;
      if (isLost && isAllowed) this.#close(call);
      const result = isLost ? UNANSWERED : (replyOf(answer, command, caller) ?? this.#send(call, queue, true));
      if (result !== undefined) reply.complete(result);
      this.#startWaiting(queue);
    };
    if (!this.#node.peerClients.ask({ cursor: { ...command, isAllowed } }, onAnswers, asked))
      return notFound(command, UNREACHABLE);
    queue.inFlight += 1;
    return undefined;
  }

  /** A page may be lost, so a further READ must fail rather than skip its rows. */
  #close({ command, nodes }: Call): void {
    this.#node.peerClients.ask({ cursor: { ...command, deletes: true, isAllowed: true } }, () => undefined, nodes);
  }
}
