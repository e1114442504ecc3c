import { type ByteReader, type ByteWriter, latin1, latin1Bytes } from "../../../base/index.ts";
import type { KeyEvent } from "../../commands/index.ts";
import { readDatabase, readList, writeList } from "../two-phase/wire.ts";

/** Keyspace events have the same bytes in a prepare and in a message between nodes (docs/formats/messages.md). */
export function writeKeyEvents(out: ByteWriter, events: readonly KeyEvent[]): void {
  writeList(out, events, (_, { name, database, key }) => {
    out.u8(database);
    out.u8(name.length);
    out.bytes(latin1Bytes(name));
    out.block(key);
  });
}

/** The keys are views of the input. */
export const readKeyEvents = (input: ByteReader): KeyEvent[] =>
  readList(input, () => ({ database: readDatabase(input), name: latin1(input.take(input.u8())), key: input.block() }));
