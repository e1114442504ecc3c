import { ByteReader } from "../../../base/index.ts";
import {
  encodeFence,
  LOGGED_READ_OPCODES_FROM,
  NEEDS_COORDINATOR,
  READ_ONLY,
  type Reply,
  readFence,
  type WriteFence,
} from "../../commands/index.ts";
import type { DecodedCommand } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import { Opcode } from "../opcodes.ts";

const ROW = "fence";

const isClientWrite = (opcode: number): boolean =>
  opcode < LOGGED_READ_OPCODES_FROM || opcode === Opcode.clearKeys || opcode === Opcode.swap;

/**
 * Makes a fenced shard refuse the writes of clients when it applies them (docs/inside/cross-shard.md#the-write-fence).
 * Its guard must come last, so that the retry of a write from before the fence gets its stored reply.
 */
export class WriteFenceFeature implements ShardFeature, CommandGuard {
  readonly operations: ShardFeature["operations"] = {};
  readonly guard: CommandGuard = this;
  current: WriteFence | undefined;
  #observer: ((fence: WriteFence) => void) | undefined;
  #saved: WriteFence | undefined;
  readonly #state: ShardState;

  constructor(state: ShardState) {
    this.#state = state;
    const row = state.keyspace.system(ROW);
    this.current = row && readFence(new ByteReader(row));
    this.#saved = this.current;
  }

  /** Only a cross-shard batch changes the fence. */
  replace(fence: WriteFence): void {
    this.current = fence;
    this.#observer?.(fence);
  }

  /** Passes the stored fence to the observer, and each later one before the next command is applied. */
  observe(observer: (fence: WriteFence) => void): void {
    this.#observer = observer;
    if (this.current !== undefined) observer(this.current);
  }

  before({ opcode, slot }: DecodedCommand): Reply | undefined {
    const { participant, ownership } = this.#state;
    const isChanging = participant.lockingBatch?.prepared?.changes.fence !== undefined;
    if (!(isChanging || this.current?.isFenced === true) || !isClientWrite(opcode)) return undefined;
    // A prepared change may have been acknowledged already, and a shard without slots misses later changes.
    if (isChanging || ownership.excludes(slot)) return NEEDS_COORDINATOR;
    return READ_ONLY;
  }

  after(): void {}

  save({ put }: SystemRowWriter): void {
    if (this.current !== undefined && this.current !== this.#saved) put(ROW, encodeFence(this.current));
    this.#saved = this.current;
  }
}
