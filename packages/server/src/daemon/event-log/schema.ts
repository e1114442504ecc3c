import { z } from "zod";
import type { LoggedEvent } from "../../core/service/event-log/index.ts";

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;
const time = z.int().min(0).max(TIME_MS_MAX);

const EVENTS = z.array(
  z.object({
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
    writeIds: z.array(z.string()).optional(),
  }),
);

/** Validates the events of a file or of another node. */
export const parseEvents = (json: unknown): LoggedEvent[] | undefined =>
  EVENTS.safeParse(json).data as LoggedEvent[] | undefined;
