import { z } from "zod";
import type { LoggedEvent, NodeEvent, StreamHeads } from "../../core/service/event-log/index.ts";

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;
const time = z.int().min(0).max(TIME_MS_MAX);

const EVENT = z.object({
  // A later release may have more kinds.
  kind: z.string(),
  text: z.string(),
  group: z.int().optional(),
  outcome: z.enum(["done", "refused", "unknown"]).optional(),
  error: z.string().optional(),
  user: z.string().optional(),
  address: z.string().optional(),
  atMs: time,
  firstAtMs: time,
  count: z.int(),
  sequence: z.int(),
  previous: z.int().optional(),
  writeIds: z.array(z.string()).optional(),
});
const EVENTS = z.array(EVENT.extend({ node: z.string().optional(), origin: z.string().optional() }));
/** The kind and the origin become the name of a file. */
const COPIES = z.array(
  EVENT.extend({
    kind: z.string().regex(/^[a-z0-9-]{1,64}$/),
    node: z.string(),
    origin: z.string().regex(/^[0-9a-f]{40}$/),
  }),
);
const COPY_REPLY = z.object({ run: z.string().optional(), heads: z.record(z.string(), z.int()).optional() });

/** It has no `run` while the holder reads its files, and has `heads` if the holder has not taken the events. */
export interface CopyReply {
  readonly run?: string | undefined;
  readonly heads?: StreamHeads | undefined;
}

/** Validates the events of a file or of another node. */
export const parseEvents = (json: unknown): LoggedEvent[] | undefined =>
  EVENTS.safeParse(json).data as LoggedEvent[] | undefined;

export const parseCopies = (json: unknown): NodeEvent[] | undefined =>
  COPIES.safeParse(json).data as NodeEvent[] | undefined;

export const parseCopyReply = (json: unknown): CopyReply | undefined => COPY_REPLY.safeParse(json).data;
