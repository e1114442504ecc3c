import {
  ByteReader,
  ByteWriter,
  type Index,
  InvariantViolation,
  index,
  LEVEL_FIRST,
  type Level,
} from "../base/index.ts";
import type { ConfState, Entry } from "../raft/index.ts";
import type { Space } from "../store/index.ts";
import { type AppliedPosition, AppliedState, encodeApplied } from "./applied.ts";
import { KeylessMachine } from "./keyless-machine.ts";

/** Behind which entry the log holds for the replica what its rows do not. */
const KEPT_ROW = "kept";

/** What `VoterMachine` begins with. `keptBehind`: entries up to here may go from the log. */
export function putVoterRows(
  space: Space,
  position: AppliedPosition,
  confState: ConfState,
  logTimeMs: number,
  keptBehind: Index,
): void {
  // What belonged to the rows is of no use without them.
  for (const name of space.systemNames("")) if (name !== "damage") space.deleteSystem(name);
  const kept = new ByteWriter(8);
  kept.u64(keptBehind);
  space.putSystem(KEPT_ROW, kept.copy());
  new AppliedState(encodeApplied(position.index, position.term, logTimeMs, confState)).write((name, bytes) =>
    space.putSystem(name, bytes),
  );
}

/** Undefined: the space was given up, and nothing says yet from where on its replica votes. */
export function keptBehind(space: Space): Index | undefined {
  const row = space.system(KEPT_ROW);
  return row === undefined ? undefined : index(new ByteReader(row).u64());
}

/**
 * The state of a replica whose rows were given up: where it stands, and nothing else. Entries pass by and stay in the log.
 * Membership is kept, because the Raft core starts with it.
 */
export class VoterMachine extends KeylessMachine {
  /** This state machine neither decodes nor proposes entries, so its level does not matter. */
  readonly level: Level = LEVEL_FIRST;
  readonly #space: Space;

  constructor(space: Space) {
    super(space);
    this.#space = space;
  }

  apply(entry: Entry): undefined {
    this.applied.advance(entry.index, entry.term);
  }

  freeze(): void {
    this.applied.write((name, bytes) => this.#space.putSystem(name, bytes));
  }

  protected read(): never {
    throw new InvariantViolation("a replica that only votes is not read");
  }
}
