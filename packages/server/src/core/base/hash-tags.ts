import { keySlot } from "@sherd/client/protocol";
import { latin1Bytes } from "./text.ts";

const tagOfSlot: Map<number, string> = new Map();
let tagsTried = 0;

/** Returns a short hash tag, with its braces, that selects the slot. */
export function hashTagOfSlot(slot: number): string {
  while (!tagOfSlot.has(slot)) {
    const tag = `{${(tagsTried++).toString(36)}}`;
    const found = keySlot(latin1Bytes(tag));
    if (!tagOfSlot.has(found)) tagOfSlot.set(found, tag);
  }
  return tagOfSlot.get(slot) as string;
}
