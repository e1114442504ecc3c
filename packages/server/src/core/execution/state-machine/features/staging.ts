import { ByteReader, ByteWriter, bytesEqual, coverageProbe, handlingWorkOf } from "../../../base/index.ts";
import { errorReply, OK, type Reply } from "../../commands/index.ts";
import { CommandAssembler, type CommandPart, decodeCommandPart } from "../command-parts.ts";
import type { DecodedCommand } from "../entry.ts";
import {
  InternalRequest,
  type JobReplica,
  type JobServices,
  type LeaderJob,
  type ShardFeature,
  type ShardState,
} from "../feature.ts";
import { DROP_STAGED } from "../internal-commands.ts";
import { NO_LIMITS } from "../limits/command-limits.ts";

type Operation = "stagePart" | "runStaged" | "dropStaged";

/** The system row with the id and the size of the staged command. Each part is a row named by its offset. */
const ROW = "staged";
const PART_PREFIX = "staged:";

const PART_MISSING = errorReply("TRYAGAIN", "A part of the large command was lost: the command had no effect");

interface Staged {
  readonly id: Uint8Array;
  /** The parts are copied to their final position when they arrive, and their rows are views of this buffer. */
  readonly bytes: Uint8Array;
  readonly assembler: CommandAssembler;
  receivedBytes: number;
}

function newStaged(id: Uint8Array, totalBytes: number): Staged {
  const bytes = new Uint8Array(totalBytes);
  return { id, bytes, assembler: new CommandAssembler(bytes), receivedBytes: 0 };
}

function loadStaged(keyspace: ShardState["keyspace"]): Staged | undefined {
  const row = keyspace.system(ROW);
  if (row === undefined) return undefined;
  const input = new ByteReader(row);
  const staged = newStaged(input.block(), input.u32());
  for (const name of keyspace.systemNames(PART_PREFIX)) {
    const part = keyspace.system(name) as Uint8Array;
    staged.bytes.set(part, Number(name.slice(PART_PREFIX.length)));
    staged.receivedBytes += part.length;
  }
  return staged;
}

/** Returns all that the keyspace has of an incomplete command, as a single part. */
export function stagedPartOf(keyspace: ShardState["keyspace"]): CommandPart | undefined {
  const staged = loadStaged(keyspace);
  if (staged === undefined) return undefined;
  const { id, bytes, receivedBytes } = staged;
  return { id, totalBytes: bytes.length, offset: 0, bytes: bytes.subarray(0, receivedBytes) };
}

/**
 * Assembles a command that is too large for one entry. The leader logs the command in parts, which the shard stages
 * (stores without running anything), and may log other commands between the parts. It then logs `runStaged`, which
 * carries the command's slot and session. The parts have no effect of their own, so the command takes effect atomically
 * and once, like any other.
 *
 * A shard stages one command at a time. The parts are system rows, so they survive restarts, snapshots and FLUSHALL.
 */
export class StagingFeature implements ShardFeature<Operation> {
  readonly #state: ShardState;
  #staged: Staged | undefined;
  /** The command that `substituteStagedCommand` has rewritten, until it is done. */
  #running: DecodedCommand | undefined;

  constructor(state: ShardState) {
    this.#state = state;
    this.#staged = loadStaged(state.keyspace);
    if (this.#staged !== undefined) coverageProbe("staging: parts loaded");
  }

  readonly operations: ShardFeature<Operation>["operations"] = {
    stagePart: ({ args }) => this.#stage(decodeCommandPart(args)),
    // This handler runs only if `substituteStagedCommand` has found no complete command.
    runStaged: () => PART_MISSING,
    dropStaged: ({ args: [id] }) => {
      if (this.#stagedWithId(id as Uint8Array) !== undefined) this.#drop();
      return OK;
    },
  };

  /**
   * Replaces the opcode and the arguments of a `runStaged` operation by those of the staged command. The apply loop
   * calls this before the guards, so nothing else can tell that the command came in parts.
   */
  substituteStagedCommand(command: DecodedCommand): void {
    const staged = this.#stagedWithId(command.args[0] as Uint8Array);
    if (staged === undefined || staged.receivedBytes < staged.bytes.length) return;
    coverageProbe("staging: command assembled");
    this.#state.context.meter.add(handlingWorkOf(staged.bytes.length));
    const { opcode, args } = staged.assembler.finish();
    command.opcode = opcode;
    command.args = args;
    this.#running = command;
  }

  /** Returns the command that a `runStaged` operation would run, without changing anything. */
  stagedCommandOf({ args }: DecodedCommand): Pick<DecodedCommand, "opcode" | "args"> | undefined {
    const staged = this.#stagedWithId(args[0] as Uint8Array);
    const isComplete = staged !== undefined && staged.receivedBytes >= staged.bytes.length;
    return isComplete ? staged.assembler.finish() : undefined;
  }

  /** The apply loop calls this after every command. The parts stay until then, because the command may restart. */
  commandDone(): void {
    if (this.#running === undefined) return;
    // Any view of an argument would keep the whole buffer alive. The decoded command and the context both hold some.
    this.#running.args = [];
    this.#running = undefined;
    this.#state.context.begin(NO_LIMITS);
    this.#drop();
  }

  #stagedWithId(id: Uint8Array): Staged | undefined {
    return this.#staged !== undefined && bytesEqual(this.#staged.id, id) ? this.#staged : undefined;
  }

  #stage({ id, totalBytes, offset, bytes }: CommandPart): Reply {
    if (offset === 0) this.#beginStaging(id.slice(), totalBytes);
    const staged = this.#stagedWithId(id);
    if (staged?.receivedBytes !== offset) return PART_MISSING;
    staged.bytes.set(bytes, offset);
    staged.receivedBytes += bytes.length;
    staged.assembler.decodeUpTo(staged.receivedBytes);
    this.#state.keyspace.putSystem(PART_PREFIX + offset, staged.bytes.subarray(offset, staged.receivedBytes), true);
    return OK;
  }

  #beginStaging(id: Uint8Array, totalBytes: number): void {
    if (this.#staged !== undefined) this.#drop();
    this.#staged = newStaged(id, totalBytes);
    const out = new ByteWriter();
    out.block(id);
    out.u32(totalBytes);
    this.#state.keyspace.putSystem(ROW, out.copy());
  }

  #drop(): void {
    const { keyspace } = this.#state;
    for (const name of keyspace.systemNames(ROW)) keyspace.deleteSystem(name);
    this.#staged = undefined;
  }

  /** Garbage collection: the leader drops parts that it is not going to complete, such as those of a former leader. */
  leaderJobs(_node: JobServices, replica: JobReplica): readonly LeaderJob[] {
    let inFlight: InternalRequest | undefined;
    const tick = (): void => {
      if (this.#staged === undefined || inFlight !== undefined || !replica.canSubmit || replica.isStaging) return;
      coverageProbe("staging: abandoned parts dropped");
      // The outcome does not matter, because the next tick looks at the state again.
      const request = new InternalRequest(DROP_STAGED, [this.#staged.id], () => {
        if (inFlight === request) inFlight = undefined;
      });
      inFlight = request;
      replica.submitWrite(request, request.args);
    };
    const leadershipLost = (): void => {
      inFlight = undefined;
    };
    return [{ tick, leadershipLost }];
  }
}
