import { EMPTY_BYTES, utf8Bytes } from "../../../core/base/index.ts";
import {
  commandByName,
  type ErrorReply,
  err,
  type Reply,
  shardCommandOf,
  unknownCommand,
} from "../../../core/execution/commands/index.ts";
import type { Command } from "../command-work.ts";
import { DEL, GET, INCRBY, SET } from "../commands.ts";
import { type Once, sessionHeaderOf } from "./sessions.ts";
import { type Value, valueOf } from "./value.ts";

/** Translates a typed call, or an operation of a batch, to a command, and the command's reply to a message. */
export interface Operation<In, Out> {
  /** Returns an error if the message describes no valid command. */
  commandOf(message: In): Command | ErrorReply;
  /** Converts a reply that is not an error. Returns undefined if this operation cannot have produced the reply. */
  messageOf(reply: Reply): Out | undefined;
}

interface KeyRequest {
  readonly key: Buffer;
}
interface DeleteRequest extends KeyRequest {
  readonly once: Once | null;
}
interface PutRequest extends DeleteRequest {
  readonly value: Buffer;
  readonly ttl_ms: string;
  readonly only_if: number;
}
interface IncrementRequest extends DeleteRequest {
  readonly by: string;
}
interface CommandRequest {
  readonly words: readonly Buffer[];
  readonly once: Once | null;
}

/** Indexed by the values of `PutRequest.Condition`. */
const CONDITIONS: readonly (readonly Uint8Array[] | undefined)[] = [[], [utf8Bytes("NX")], [utf8Bytes("XX")]];
const NO_CONDITION = err("`only_if` has a value that this node does not support");
const PX = utf8Bytes("PX");

const get: Operation<KeyRequest, { found: boolean; value: Uint8Array }> = {
  commandOf: ({ key }) => ({ spec: GET, args: [key] }),
  messageOf: (reply) => {
    if (reply.type === "nil") return { found: false, value: EMPTY_BYTES };
    return reply.type === "bulk" ? { found: true, value: reply.bytes } : undefined;
  },
};

const put: Operation<PutRequest, { stored: boolean }> = {
  commandOf: ({ key, value, ttl_ms, only_if, once }) => {
    const condition = CONDITIONS[only_if];
    if (condition === undefined) return NO_CONDITION;
    const expiry = ttl_ms === "0" ? [] : [PX, utf8Bytes(ttl_ms)];
    return { spec: SET, args: [key, value, ...expiry, ...condition], sessionHeaderFor: sessionHeaderOf(once) };
  },
  messageOf: (reply) => {
    if (reply.type === "nil") return { stored: false };
    return reply.type === "simple" ? { stored: true } : undefined;
  },
};

const remove: Operation<DeleteRequest, { deleted: boolean }> = {
  commandOf: ({ key, once }) => ({ spec: DEL, args: [key], sessionHeaderFor: sessionHeaderOf(once) }),
  messageOf: (reply) => (reply.type === "integer" ? { deleted: reply.value !== 0 } : undefined),
};

const increment: Operation<IncrementRequest, { value: string }> = {
  commandOf: ({ key, by, once }) => ({
    spec: INCRBY,
    args: [key, utf8Bytes(by)],
    sessionHeaderFor: sessionHeaderOf(once),
  }),
  messageOf: (reply) => (reply.type === "integer" ? { value: String(reply.value) } : undefined),
};

/** Keyed by the field names of `sherd.v1.Operation`. */
export const OPERATIONS: {
  readonly get: typeof get;
  readonly put: typeof put;
  readonly delete: typeof remove;
  readonly increment: typeof increment;
} = { get, put, delete: remove, increment };

export const ANY_COMMAND: Operation<CommandRequest, { value: Value }> = {
  commandOf: ({ words, once }) => {
    const [name = EMPTY_BYTES, ...args] = words;
    const spec = commandByName(name);
    if (spec === undefined) return unknownCommand(name, args);
    return {
      spec: spec.opcode === 0 ? shardCommandOf(spec, args) : spec,
      args,
      sessionHeaderFor: sessionHeaderOf(once),
    };
  },
  messageOf: (reply) => ({ value: valueOf(reply) }),
};
