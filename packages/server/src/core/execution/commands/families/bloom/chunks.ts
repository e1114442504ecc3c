/**
 * The commands that copy a filter in chunks. The first chunk is the header, and each other one is a part of one bitmap.
 * The iterator that comes with a chunk is 1 plus the size of the bitmaps up to the chunk's end.
 */

import { EMPTY_BYTES, PAGING, type Slot } from "../../../../base/index.ts";
import { type BloomFilter, decodeHeader, encodeHeader } from "../../../../bloom/index.ts";
import { emits } from "../../machinery/events/rules.ts";
import { err, errorReply } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, OK, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { fail, parseInteger } from "./arguments.ts";
import { filterOrError, NOT_FOUND, StoredFilter } from "./stored-filter.ts";

type Args = readonly Uint8Array[];

/** Loading a chunk of this size needs only one log entry, and delays other commands by a few milliseconds at most. */
const CHUNK_BYTES_MAX: number = 1024 * 1024;
const HEADER_ITERATOR = 1;
const BAD_DATA = "received bad data";

const SCAN_NOT_NUMERIC = errorReply("Second", "argument must be numeric");
const LOAD_NOT_NUMERIC = err("Second argument must be numeric");
const parseScanIterator = (args: Args): number => parseInteger(arg(args, 1), SCAN_NOT_NUMERIC);
const parseLoadIterator = (args: Args): number => parseInteger(arg(args, 1), LOAD_NOT_NUMERIC);

/** Returns the distance from an offset to the end of its bitmap, or 0 if it is in none. */
function bytesLeftAt({ subFilters }: BloomFilter, at: number): number {
  const sub = subFilters.find(({ offset, bytes }) => offset <= at && at < offset + bytes);
  return sub === undefined ? 0 : sub.offset + sub.bytes - at;
}

const chunk = (iterator: number, bytes: Uint8Array): Reply => array([integer(iterator), bulk(bytes)]);

function scanDump(context: CommandContext, slot: Slot, args: Args): Reply {
  const iterator = parseScanIterator(args);
  const stored = StoredFilter.find(context, slot, arg(args, 0)) ?? fail(NOT_FOUND);
  if (iterator === 0) return chunk(HEADER_ITERATOR, encodeHeader(stored.filter));
  const offset = iterator - HEADER_ITERATOR;
  const length = Math.min(CHUNK_BYTES_MAX, bytesLeftAt(stored.filter, offset));
  return length === 0 ? chunk(0, EMPTY_BYTES) : chunk(iterator + length, stored.readBitmap(offset, length));
}

function loadChunk(context: CommandContext, slot: Slot, args: Args): Reply {
  const [key, iterator, bytes] = [arg(args, 0), parseLoadIterator(args), arg(args, 2)];
  const stored = StoredFilter.find(context, slot, key);
  if (stored === undefined) {
    if (iterator !== HEADER_ITERATOR) return NOT_FOUND;
    const filter = filterOrError(BAD_DATA, () => decodeHeader(bytes));
    StoredFilter.create(context, slot, key, filter).finish();
    return OK;
  }
  if (iterator === HEADER_ITERATOR) return err(`${BAD_DATA}: the key exists; delete it before you load a header`);
  const offset = iterator - HEADER_ITERATOR - bytes.length;
  if (offset < 0) return err(BAD_DATA);
  const room = bytesLeftAt(stored.filter, offset);
  if (room === 0) return err("invalid offset - no link found");
  if (bytes.length > room) return err(`${BAD_DATA}: the chunk extends beyond the end of its sub-filter`);
  stored.writeBitmap(offset, bytes);
  stored.finish();
  return OK;
}

export const bloomChunkCommands: readonly CommandSpec[] = defineCommands("bloom", [
  {
    name: "bf.scandump",
    syntax: "BF.SCANDUMP key iterator",
    summary: "Returns the next iterator and a chunk of a Bloom filter. The first and the last iterator are 0.",
    since: "8.0.0",
    complexity: "O(N) for a chunk of N bytes",
    duration: "long",
    opcode: 689,
    level: 4,
    arity: 3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: { workAtMost: () => CHUNK_BYTES_MAX },
    check: toCheck(parseScanIterator),
    run: scanDump,
  },
  {
    name: "bf.loadchunk",
    syntax: "BF.LOADCHUNK key iterator data",
    summary: "Loads a chunk of a Bloom filter, with the iterator that BF.SCANDUMP has returned with it.",
    since: "8.0.0",
    complexity: "O(N) for a chunk of N bytes",
    duration: "short",
    opcode: 690,
    level: 4,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["simple"],
    cost: { growth: (args) => (parseLoadIterator(args) === HEADER_ITERATOR ? PAGING.editedRowBytesMax : 0) },
    check: toCheck(parseLoadIterator),
    events: emits("bf.loadchunk"),
    run: loadChunk,
  },
]);
