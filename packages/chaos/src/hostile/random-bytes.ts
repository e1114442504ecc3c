import type { Random } from "@sherd/sim/world";

export function randomBytes(random: Random, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; at += 1) bytes[at] = random.u32();
  return bytes;
}

/** Returns a copy in which a few bytes are replaced, deleted, duplicated or inserted. */
export function mutate(random: Random, original: Uint8Array): Buffer {
  let bytes = Buffer.from(original);
  const changes = 1 + random.below(6);
  for (let change = 0; change < changes && bytes.length > 0; change += 1) {
    const at = random.below(bytes.length);
    const length = 1 + random.below(8);
    const rest = bytes.subarray(at + length);
    const kind = random.below(5);
    if (kind === 0) bytes[at] = random.u32();
    else if (kind === 1) bytes = Buffer.concat([bytes.subarray(0, at), rest]);
    else if (kind === 2)
      bytes = Buffer.concat([bytes.subarray(0, at), randomBytes(random, length), bytes.subarray(at)]);
    else if (kind === 3) bytes = Buffer.concat([bytes.subarray(0, at + length), bytes.subarray(at)]);
    else bytes[at] = 0x30 + random.below(10);
  }
  return bytes;
}
