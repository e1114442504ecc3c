import { type Codec, codec, readFlag, writeFlag } from "../two-phase/wire.ts";

const ROW = "seal";

/** A sealed shard accepts no imports. */
export interface SealState {
  /** The version of the cluster map on which the leader has based this state. */
  readonly mapVersion: number;
  readonly isSealed: boolean;
}

export const SEAL_CODEC: Codec<SealState> = codec<SealState>(
  (out, { mapVersion, isSealed }) => {
    out.u64(mapVersion);
    writeFlag(out, isSealed);
  },
  (input) => ({ mapVersion: input.u64(), isSealed: readFlag(input) }),
);

/**
 * Keeps a shard empty while it is being removed from the cluster map, even if a coordinator with an outdated map sends
 * it slots. The removal is a compare-and-set on the map version that the seal names. Only a newer map version lifts the
 * seal, and the removal can then no longer succeed.
 */
export class Seal {
  state: SealState;
  #isDirty = false;

  constructor(row: (name: string) => Uint8Array | undefined) {
    const bytes = row(ROW);
    this.state = bytes === undefined ? { mapVersion: 0, isSealed: false } : SEAL_CODEC.decode(bytes);
  }

  /** Returns true if the state is the wanted one afterwards. */
  set(wanted: SealState): boolean {
    if (wanted.mapVersion > this.state.mapVersion) {
      this.state = wanted;
      this.#isDirty = true;
    }
    return wanted.mapVersion === this.state.mapVersion && wanted.isSealed === this.state.isSealed;
  }

  writeChanges(put: (name: string, bytes: Uint8Array) => void): void {
    if (this.#isDirty) put(ROW, SEAL_CODEC.encode(this.state));
    this.#isDirty = false;
  }
}
