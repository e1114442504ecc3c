import { ByteWriter, u64At } from "../../../base/index.ts";

/** What must still hold for a key when its eviction is applied. It is the argument of EVICT_KEY after the key. */
export interface EvictionCondition {
  readonly version: number;
  readonly needsTtl: boolean;
}

export function encodeEvictionCondition({ version, needsTtl }: EvictionCondition): Uint8Array {
  const out = new ByteWriter(9);
  out.u64(version);
  out.u8(needsTtl ? 1 : 0);
  return out.view();
}

export const decodeEvictionCondition = (bytes: Uint8Array): EvictionCondition => ({
  version: u64At(bytes, 0),
  needsTtl: bytes[8] !== 0,
});
