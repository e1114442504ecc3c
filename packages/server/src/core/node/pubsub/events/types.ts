import { MIB, PEER_FRAME_BYTES_TARGET } from "../../../base/index.ts";
import type { KeyEvent } from "../../../execution/commands/index.ts";

/**
 * Events for a node are not sent while more than this waits in their lane of the link. It is half of the limit for
 * pub/sub messages, so that events never crowd those out.
 */
export const EVENTS_QUEUE_BYTES_MAX: number = 4 * MIB;
/** A message takes no more events once it has this size. */
export const EVENTS_MESSAGE_BYTES_TARGET: number = PEER_FRAME_BYTES_TARGET / 2;

/** The estimated size of an event in a message. */
export const eventBytesOf = ({ key }: KeyEvent): number => 32 + key.length;

/** The subscribers of a node that have a channel or a pattern on which a keyspace event could arrive. */
export interface EventSubscribers {
  readonly isEmpty: boolean;
  closeAll(why: string): void;
  /** Closes only those who could get the event `keymiss`. */
  closeForMisses(why: string): void;
}
