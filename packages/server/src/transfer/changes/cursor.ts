/* A cursor is a mirror's position as one word. The checksum of zlib's format reveals one that is cut or mistyped. */

import { deflateSync, inflateSync } from "node:zlib";
import { SherdError } from "../../core/base/index.ts";
import { POSITION } from "../standby/checkpoint.ts";
import type { MirrorPosition } from "../standby/index.ts";

const PREFIX = "c1.";
/** A position takes about 20 bytes for each shard. */
const JSON_BYTES_MAX: number = 1024 * 1024;

/** It omits what a mirror does not need to resume. */
export function cursorOf({ cluster, ...position }: MirrorPosition): string {
  const needed = { ...position, cluster: { ...cluster, directories: [] }, upstream: undefined };
  return PREFIX + deflateSync(JSON.stringify(needed)).toString("base64url");
}

export function parseCursor(text: string): MirrorPosition {
  const word = text.trim();
  try {
    if (!/^c1\.[\w-]+$/.test(word)) throw new Error("it has another form");
    const json = inflateSync(Buffer.from(word.slice(PREFIX.length), "base64url"), { maxOutputLength: JSON_BYTES_MAX });
    return POSITION.parse(JSON.parse(json.toString()));
  } catch (cause) {
    const advice = `Pass the whole "cursor" of a cursor line, which begins with ${PREFIX} and has no quotes. To begin at a time, use --from.`;
    throw new SherdError("SHERD_NOT_RESTORABLE", "The value of --since is not a cursor.", { advice, cause });
  }
}
