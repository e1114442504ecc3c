import type { PrefixId } from "../../base/index.ts";
import type { Engine } from "../../env/index.ts";
import { prefixStart } from "./engine-format.ts";

/** The correction takes effect gradually over about this many bytes, because the engine measures in whole blocks. */
const SAMPLE_BYTES = 16 * 1024 * 1024;

/** How far a snapshot has been read: `bytes` of rows, up to the key `from` in the database at index `section`. */
interface ReadPosition {
  readonly section: number;
  readonly from: Uint8Array;
  readonly bytes: number;
}

/**
 * Estimates the uncompressed bytes of a snapshot. The engine's sizes include overwritten rows, and rows that are newer
 * than the snapshot. The part that has been read shows by what factor they are off.
 */
export function estimateSnapshotBytes(
  engine: Pick<Engine, "rangeSizes">,
  sections: readonly { readonly prefix: PrefixId }[],
  { section, from, bytes }: ReadPosition,
  done: (bytes: number) => void,
): void {
  const ranges = sections.flatMap(({ prefix }, at) => {
    const whole = { from: prefixStart(prefix), to: prefixStart(prefix + 1) };
    return at === section
      ? [
          { ...whole, to: from },
          { ...whole, from },
        ]
      : [whole];
  });
  engine.rangeSizes(ranges, (sizes) => {
    const read = sum(sizes.slice(0, section + 1));
    const unread = sum(sizes.slice(section + 1));
    done(Math.round(bytes + unread * ((bytes + SAMPLE_BYTES) / (read + SAMPLE_BYTES))));
  });
}

const sum = (sizes: readonly number[]): number => sizes.reduce((total, size) => total + size, 0);
