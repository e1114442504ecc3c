import { rulesAt, u16At } from "sherd/core/base";
import { AppliedState, type DecodedCommand, initialSystemRows, Opcode } from "sherd/core/execution/state-machine";
import { LSNS_PER_ENTRY } from "../node/index.ts";

/** Derives the versions of a shard's commands from its committed entries (docs/formats/entry.md). */
export class VersionModel {
  #first: number;
  #isCounting: boolean;
  #countsAfterEntry: boolean;
  #commands = 0;

  /** `level` is the format level at which the shard starts. */
  constructor(level: number) {
    const rows = initialSystemRows([]);
    const { nextVersion, countsVersions } = AppliedState.read((name) => rows.get(name));
    this.#first = nextVersion;
    this.#isCounting = countsVersions;
    this.#countsAfterEntry = rulesAt(level).countsVersions;
  }

  /** The version of the command that was last passed to `add`. */
  get current(): number {
    return this.#first + this.#commands - 1;
  }

  add({ opcode, args }: DecodedCommand): void {
    this.#commands += 1;
    if (opcode === Opcode.level) this.#countsAfterEntry ||= rulesAt(u16At(args[0] as Uint8Array, 0)).countsVersions;
  }

  /** Call this before each entry but the first. */
  endEntry(): void {
    this.#first += this.#isCounting ? this.#commands + 1 : LSNS_PER_ENTRY;
    this.#isCounting ||= this.#countsAfterEntry && this.#commands > 0;
    this.#commands = 0;
  }
}
