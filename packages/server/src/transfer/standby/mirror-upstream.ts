import { keySlot } from "@sherd/client";
import { slot } from "../../core/base/index.ts";
import { textOf } from "../data/index.ts";
import { LastingFailure, readValue } from "./changes/index.ts";
import { CHECKPOINT, CHECKPOINT_KEY, completeToMs } from "./checkpoint.ts";
import type { MirrorKey, MirrorPosition, MirrorState } from "./mirror-types.ts";

const NAME = Buffer.from(CHECKPOINT_KEY);
const KEY: MirrorKey = { database: 0, slot: slot(keySlot(NAME)), key: NAME };

/** Reads the source's own checkpoint, which it has if it is a standby in a chain. */
export async function upstreamOf(state: MirrorState): Promise<MirrorPosition["upstream"]> {
  // A standby has suspended expiry. In any other cluster, the key is a leftover or a copy.
  const row = state.expirySuspended.includes(KEY.database) ? await state.row(KEY) : undefined;
  if (row === undefined) return undefined;
  const value = await readValue("string", KEY.slot, { ...row, pages: state.pages(KEY.database) });
  try {
    const { phase, inParts, position } = CHECKPOINT.parse(JSON.parse(textOf(value as Uint8Array)));
    const isPartial = phase === "loading" || inParts === true || position.upstream?.isPartial === true;
    return { timeMs: completeToMs(position), isPartial };
  } catch (cause) {
    const detail = `The source's key ${CHECKPOINT_KEY} is not a checkpoint of this release.`;
    throw new LastingFailure("SHERD_REPLAY_STOPPED", detail, { cause, advice: "Upgrade this follower." });
  }
}
