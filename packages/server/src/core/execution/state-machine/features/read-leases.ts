import { ByteReader, ByteWriter, type Term } from "../../../base/index.ts";
import { errorReply, OK, type Reply } from "../../commands/index.ts";
import type { DecodedCommand } from "../entry.ts";
import type { ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";

const ROW = "read-leases";
const ARGUMENT_BYTES = 9;
const OTHER_TERM = errorReply("CONFLICT", "The operation was meant for another term");

/** Encodes the argument of `Opcode.leases`. The operation has an effect only in an entry of this term. */
export function encodeLeases(areAllowed: boolean, term: Term): Uint8Array {
  const out = new ByteWriter(ARGUMENT_BYTES);
  out.u8(areAllowed ? 1 : 0);
  out.u64(term);
  return out.copy();
}

/**
 * Records whether the shard's leaders may hold read leases. That is replicated state, because a new leader must know
 * for certain whether its predecessor may have one (see `ReadLease`).
 */
export class ReadLeaseFeature implements ShardFeature<"leases"> {
  readonly operations = { leases: (command: DecodedCommand): Reply => this.#set(command) };
  areAllowed: boolean;
  readonly #applied: ShardState["applied"];
  #isStored: boolean;

  constructor({ keyspace, applied }: Pick<ShardState, "keyspace" | "applied">) {
    this.#applied = applied;
    this.#isStored = keyspace.system(ROW) !== undefined;
    this.areAllowed = this.#isStored;
  }

  #set({ args: [argument] }: DecodedCommand): Reply {
    if (argument?.length !== ARGUMENT_BYTES) return OTHER_TERM;
    const input = new ByteReader(argument);
    const areAllowed = input.u8() === 1;
    // `applied.term` is the term of the previous entry. This entry has the same term, because a term's first entry is
    // always empty.
    if (input.u64() !== this.#applied.term) return OTHER_TERM;
    this.areAllowed = areAllowed;
    return OK;
  }

  save({ put, remove }: SystemRowWriter): void {
    if (this.areAllowed === this.#isStored) return;
    this.#isStored = this.areAllowed;
    if (this.areAllowed) put(ROW, Uint8Array.of(1));
    else remove(ROW);
  }
}
