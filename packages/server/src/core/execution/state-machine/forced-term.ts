import { ByteReader, ByteWriter, type Term, term } from "../../base/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { AppliedState } from "./applied.ts";

const ROW = "forced";

/**
 * The term in which a recovery from a lost quorum has made one replica the only voter of its group, or 0. Configuration
 * changes from earlier terms are ignored.
 */
export function forcedTermOf(keyspace: Pick<Keyspace, "system">): Term {
  const row = keyspace.system(ROW);
  return term(row === undefined ? 0 : new ByteReader(row).u64());
}

/**
 * Makes the replica the only voter of its group. The replica must not be running, and the caller must flush the store.
 */
export function makeOnlyVoter(keyspace: Keyspace, inTerm: Term): void {
  const applied = AppliedState.read((name) => keyspace.system(name));
  const voters = [keyspace.replica];
  applied.confState = { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  applied.write((name, bytes) => keyspace.putSystem(name, bytes));
  const out = new ByteWriter(8);
  out.u64(inTerm);
  keyspace.putSystem(ROW, out.copy());
  keyspace.setAppliedIndex(applied.index);
}
