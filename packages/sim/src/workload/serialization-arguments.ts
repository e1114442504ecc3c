import { latin1, latin1Bytes } from "sherd/core/base";
import { bitmapBytesOf, DEFAULT_PARAMETERS, encodeTrailer, newFilter } from "sherd/core/bloom";
import { smallValue } from "sherd/core/execution/commands";
import { encodeValue, streamIdOf, type ValueSource } from "sherd/core/rdb";
import type { CommandGenerator } from "./command-generator.ts";
import { jsonDocument } from "./json-arguments.ts";

type Arguments = (draw: CommandGenerator) => readonly string[];

/** Enough elements for several pages. */
const ELEMENTS_MAX = 120;
/** Long past, and beyond all clocks of a run. */
const FIELD_TIMES = ["0", "0", "1000", "5000000000000"];

function valueOf(draw: CommandGenerator): ValueSource {
  const count = 1 + draw.below(draw.one("few", "many") === "few" ? 3 : ELEMENTS_MAX);
  const members = Array.from({ length: count }, (_, at) => latin1Bytes(`member-${at}`));
  const value = latin1Bytes(draw.value());
  const type = draw.one("string", "list", "set", "zset", "hash", "stream", ...draw.blobFamilies);
  if (type === "json") {
    const text = latin1Bytes(jsonDocument(draw));
    return { type, length: text.length, pieces: [text] };
  }
  if (type === "bloom") {
    const filter = newFilter({ ...DEFAULT_PARAMETERS, capacity: 10 * count });
    return { type, filter, pieces: [new Uint8Array(bitmapBytesOf(filter)).fill(count), encodeTrailer(filter)] };
  }
  if (type === "string") return { type, length: value.length, pieces: [value] };
  if (type === "list" || type === "set") return { type, count, members };
  if (type === "zset") return { type, count, members: members.map((member) => ({ member, score: draw.below(50) })) };
  if (type === "hash") {
    const fields = members.map((name) => ({ name, value, expiresAtMs: Number(draw.one(...FIELD_TIMES)) }));
    return { type, count, earliestExpiryMs: 1, fields };
  }
  const entries = members.map((name, at) => ({ id: streamIdOf(BigInt(at), 1n), fields: [name, value] }));
  const lastId = streamIdOf(BigInt(count), 0n);
  const pending = entries.map(({ id }) => ({ id, consumer: 0, deliveredMs: 1, deliveries: 1 }));
  const name = latin1Bytes("a");
  const group = { name, lastId, entriesRead: count, consumers: [{ name, seenMs: 1, activeMs: 1 }], pending };
  return {
    type: "stream",
    entries: () => entries,
    state: { lastId, maxDeletedId: 0n, entriesAdded: count, groups: [group] },
  };
}

/** One payload in ten has a wrong checksum. */
const restore: Arguments = (draw) => [
  draw.key(),
  draw.one("0", draw.ms()),
  latin1(encodeValue(valueOf(draw), draw.one("redis", "valkey") === "redis" ? "redis" : "valkey")) +
    (draw.below(10) === 0 ? "x" : ""),
  ...(draw.below(4) === 0 ? [] : ["replace"]),
];

/** Some collections have a member twice, or are too large. */
function smallValueOf(draw: CommandGenerator): string {
  const type = draw.one("string", "hash", "list", "set", "zset") as smallValue.Type;
  const expiresAtMs = Number(draw.one(...FIELD_TIMES));
  if (type === "string") return latin1(smallValue.ofString(latin1Bytes(draw.value()), expiresAtMs));
  const writer = new smallValue.Writer();
  writer.begin(type, expiresAtMs);
  for (let left = 1 + draw.below(draw.below(4) === 0 ? ELEMENTS_MAX : 8); left > 0; left -= 1) {
    writer.add(latin1Bytes(`member-${draw.below(50) === 0 ? 1 : left}`));
    if (smallValue.partsPerElement(type) === 2) writer.add(latin1Bytes(String(draw.below(50))));
  }
  return latin1(writer.end());
}

export const SERIALIZATION_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  restore,
  "restore-asking": restore,
  "sherd.mrestore": (draw) => [draw.one("nx", "replace"), ...draw.keys().flatMap((key) => [key, smallValueOf(draw)])],
  "sherd.dump": (draw) => [draw.key(), draw.one("redis", "valkey")],
};
