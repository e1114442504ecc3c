import { ByteWriter, databaseOf, type GroupId, type Lsn, latin1Bytes } from "../../base/index.ts";
import type { LoggedCommand } from "../../execution/state-machine/index.ts";

export const skippedFileOf = (group: GroupId, lsn: Lsn): string => `skipped-${group}-${lsn}.resp`;

/** Encodes a SELECT and the command in RESP, as an append-only file of Redis has them. */
export function encodeSkippedCommand({ name, slot, args }: LoggedCommand): Uint8Array {
  const out = new ByteWriter();
  const select = ["SELECT", String(databaseOf(slot))].map((word) => latin1Bytes(word));
  const command = [...name.split("|").map((word) => latin1Bytes(word)), ...args];
  for (const words of [select, command]) {
    out.bytes(latin1Bytes(`*${words.length}\r\n`));
    for (const word of words) {
      out.bytes(latin1Bytes(`$${word.length}\r\n`));
      out.bytes(word);
      out.bytes(latin1Bytes("\r\n"));
    }
  }
  return out.view();
}
