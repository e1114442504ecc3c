import { type Codec, codec } from "../two-phase/wire.ts";

/** The argument of `Opcode.lowerTime`. All fields but `toMs` describe the state in which the leader found nothing expired. */
export interface Lowering {
  readonly toMs: number;
  readonly fromMs: number;
  /** The version at which the shard last applied a cross-shard batch. */
  readonly batchVersion: number;
  /** The version of the shard's `SlotReport`. */
  readonly slotsVersion: number;
}

export const LOWERING_CODEC: Codec<Lowering> = codec<Lowering>(
  (out, { toMs, fromMs, batchVersion, slotsVersion }) => {
    for (const field of [toMs, fromMs, batchVersion, slotsVersion]) out.u64(field);
  },
  (input) => ({ toMs: input.u64(), fromMs: input.u64(), batchVersion: input.u64(), slotsVersion: input.u64() }),
);

export const COUNT_CODEC: Codec<number> = codec<number>(
  (out, count) => out.u64(count),
  (input) => input.u64(),
);
