import { type ByteReader, ByteWriter, type GroupId, groupId } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** Says which leaderships a restarted node accepts: none, that of one group, or all. */
export type ReturnNotice = "none" | GroupId | "all";

const Kind = { none: 0, group: 1, all: 2 } as const;

export function encodeReturnNotice(notice: ReturnNotice): Uint8Array {
  const out = new ByteWriter(6);
  out.u8(MessageTag.returnNotice);
  out.u8(typeof notice === "string" ? Kind[notice] : Kind.group);
  if (typeof notice !== "string") out.u32(notice);
  return out.view();
}

export function decodeReturnNotice(input: ByteReader): ReturnNotice {
  const kind = input.u8();
  if (kind === Kind.group) return groupId(input.u32());
  if (kind > Kind.all) throw new RangeError(`a return notice of kind ${kind}`);
  return kind === Kind.none ? "none" : "all";
}
