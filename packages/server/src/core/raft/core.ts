/**
 * The driver of the Raft core, which is raft-rs in WebAssembly. A method such as `propose` does not call into the Raft
 * core. It only appends a command to a buffer. `exec` then runs all buffered commands in one call, and passes the
 * results to `RaftEvents`.
 *
 * In this file, a command is an instruction to the Raft core, not a Redis command. `packages/raft-core/src/node.rs`
 * decodes the commands, and docs/formats/raft-core.md describes their bytes.
 */

import { assert, ByteWriter, type GroupId, groupId, type Index, type ReplicaId, type Term } from "../base/index.ts";
import { EventReader, type ExecHeader } from "./events.ts";
import type { CoreInstance } from "./instance.ts";
import type { PayloadStore } from "./payload-store.ts";
import {
  type ConfState,
  type Entry,
  EntryKind,
  type GroupStart,
  type PeerProgress,
  type RaftCore,
  type RaftCoreOptions,
  type RaftCounters,
  type RaftEvents,
} from "./types.ts";

const Command = {
  open: 1,
  close: 2,
  tick: 3,
  propose: 4,
  proposeConfChange: 5,
  readIndex: 6,
  step: 7,
  persisted: 8,
  applied: 9,
  applyConfChange: 10,
  truncated: 11,
  transferLeader: 12,
  forgetLeader: 13,
  campaign: 14,
  reportUnreachable: 15,
  reportSnapshot: 16,
  provideEntries: 17,
  provideSnapshot: 18,
  stepSnapshot: 19,
  setVoteOnly: 20,
  proposeExternal: 21,
  stepExternal: 22,
  payloadsAdded: 23,
  release: 24,
} as const;

/**
 * The data of a large entry is an external payload: it stays outside WebAssembly memory, in the `PayloadStore`. The
 * Raft core gets only a placeholder with the payload's id and length, and this flag is added to the entry's kind.
 * `proposeExternal` and `stepExternal` are the variants of `propose` and `step` that carry placeholders.
 */
const EXTERNAL_PAYLOAD_FLAG = 0x80;

const NO_GROUP = groupId(0);
const NO_PAYLOAD = 0;

/**
 * A group that has had no activity for a while becomes quiescent: it is no longer ticked, so it sends no heartbeats.
 * These commands do not count as activity, and so do not wake a quiescent group.
 */
const BACKGROUND_COMMANDS: ReadonlySet<number> = new Set([
  Command.tick,
  Command.persisted,
  Command.applied,
  Command.truncated,
  Command.release,
]);

/** The MessageType values of MsgHeartbeat and MsgHeartbeatResponse. The type is byte 1 of an encoded message. */
const HEARTBEATS: ReadonlySet<number | undefined> = new Set([8, 9]);

/** If the command buffer has grown beyond this size, `exec` replaces it with a small one to free the memory. */
const COMMAND_BYTES_RETAINED = 1024 * 1024;
const COMMAND_BYTES_INITIAL = 64 * 1024;

/** Implements `RaftCore`, whose methods are documented in `types.ts`. */
export class WasmRaftCore implements RaftCore {
  readonly #instance: CoreInstance;
  readonly #payloads: PayloadStore;
  readonly #reader: EventReader;
  #commands = new ByteWriter(COMMAND_BYTES_INITIAL);
  #isInExec = false;
  /** The number of ticks since the last activity in each group. */
  readonly #idleTicks: Map<GroupId, number> = new Map();
  /** True if a command that cannot wait was queued since the last `exec` began. */
  #hasQueuedCommands = false;
  #lastExecHeader: ExecHeader = { more: false, messagesMalformed: 0, messagesOverBudget: 0, heldBytes: 0 };
  readonly #nodeBytesMax: number;
  /**
   * `#nodeBytesMax` limits the unapplied entries of all groups together. This part of it is reserved for appends from
   * other leaders. Without the reserve, the nodes could deadlock: each would be full of its own uncommitted entries,
   * and would drop the appends that the other nodes need to commit theirs.
   */
  readonly #appendReserveBytes: number;
  /** The size of the proposals that wait for the next `exec`. */
  #queuedProposalBytes = 0;

  constructor(instance: CoreInstance, payloads: PayloadStore, { nodeBytesMax, uncommittedBytesMax }: RaftCoreOptions) {
    this.#nodeBytesMax = nodeBytesMax;
    this.#appendReserveBytes = Math.min(uncommittedBytesMax, nodeBytesMax / 4);
    this.#instance = instance;
    this.#payloads = payloads;
    this.#reader = new EventReader(payloads);
  }

  get memoryBytes(): number {
    return this.#instance.memoryBytes;
  }

  get counters(): RaftCounters {
    return { ...this.#lastExecHeader, externalPayloads: this.#payloads.count };
  }

  open(start: GroupStart): void {
    const out = this.#queueCommand(Command.open, start.group);
    out.u64(start.replica);
    out.u64(start.hardState.term);
    out.u64(start.hardState.vote);
    out.u64(start.hardState.commit);
    writeConfState(out, start.confState);
    out.u64(start.applied);
    out.u64(start.truncated.index);
    out.u64(start.truncated.term);
    // The terms of the log's entries are run-length encoded.
    out.u32(start.termRuns.length);
    for (const run of start.termRuns) {
      out.u64(run.first);
      out.u64(run.term);
    }
    out.u64(start.last);
    out.u64(start.lastReleasedChange ?? 0);
    this.#writeEntries(out, start.entries);
  }

  close(group: GroupId): void {
    this.#queueCommand(Command.close, group);
  }

  tick(group: GroupId, quiesceAfterTicks: number = Number.POSITIVE_INFINITY): boolean {
    const idle = (this.#idleTicks.get(group) ?? 0) + 1;
    this.#idleTicks.set(group, idle);
    if (idle > quiesceAfterTicks) return false;
    this.#queueCommand(Command.tick, group);
    return true;
  }

  wake(group: GroupId): void {
    this.#idleTicks.delete(group);
  }

  propose(group: GroupId, proposalId: number, data: Uint8Array): void {
    // An empty entry would look like a new leader's no-op, and would escape raft-rs' limit on uncommitted bytes.
    assert(data.length > 0, "a proposal is not empty");
    const unappliedBytes = this.#lastExecHeader.heldBytes;
    const bytesAfter = unappliedBytes + this.#queuedProposalBytes + data.length;
    if (bytesAfter > this.#nodeBytesMax - this.#appendReserveBytes) return this.#dropAsFull(group, proposalId);
    this.#queuedProposalBytes += data.length;
    const isExternal = this.#payloads.isExternal(data.length);
    const out = this.#queueCommand(isExternal ? Command.proposeExternal : Command.propose, group);
    out.u64(proposalId);
    if (isExternal) this.#writeExternalPayload(out, data);
    else out.block(data);
  }

  /**
   * Has the Raft core drop a proposal with `DropReason.full`, by proposing a placeholder whose length can never fit.
   * The event then arrives in order with the events of the other commands.
   */
  #dropAsFull(group: GroupId, proposalId: number): void {
    const out = this.#queueCommand(Command.proposeExternal, group);
    out.u64(proposalId);
    out.u64(NO_PAYLOAD);
    out.u32(this.#nodeBytesMax + 1);
  }

  proposeConfChange(group: GroupId, proposalId: number, change: Uint8Array): void {
    const out = this.#queueCommand(Command.proposeConfChange, group);
    out.u64(proposalId);
    out.block(change);
  }

  readIndex(group: GroupId, context: number, isBackground: boolean): void {
    const idle = isBackground ? this.#idleTicks.get(group) : undefined;
    this.#queueCommand(Command.readIndex, group).u64(context);
    if (idle !== undefined) this.#idleTicks.set(group, idle);
  }

  step(group: GroupId, message: Uint8Array): void {
    // A heartbeat must not count as activity. `#queueCommand` resets the group's idle ticks, so for a heartbeat they
    // are saved here and restored below.
    const idle = HEARTBEATS.has(message[1]) ? this.#idleTicks.get(group) : undefined;
    const withPlaceholders = this.#payloads.isExternal(message.length)
      ? this.#payloads.extractPayloads(message)
      : undefined;
    if (withPlaceholders === undefined) this.#queueCommand(Command.step, group).block(message);
    else this.#queueCommand(Command.stepExternal, group).block(withPlaceholders);
    if (idle !== undefined) this.#idleTicks.set(group, idle);
  }

  stepSnapshot(group: GroupId, receivedIndex: Index, message: Uint8Array): void {
    const out = this.#queueCommand(Command.stepSnapshot, group);
    out.u64(receivedIndex);
    out.block(message);
  }

  persisted(group: GroupId, readyNumber: number, canWait = false): void {
    this.#queueCommand(Command.persisted, group, canWait).u64(readyNumber);
  }

  applied(group: GroupId, index: Index): void {
    this.#queueCommand(Command.applied, group, true).u64(index);
  }

  release(group: GroupId, index: Index): void {
    this.#queueCommand(Command.release, group, true).u64(index);
  }

  applyConfChange(group: GroupId, entry: Entry): void {
    writeEntry(this.#queueCommand(Command.applyConfChange, group), entry);
  }

  truncated(group: GroupId, index: Index): void {
    this.#queueCommand(Command.truncated, group).u64(index);
  }

  transferLeader(group: GroupId, to: ReplicaId): void {
    this.#queueCommand(Command.transferLeader, group).u64(to);
  }

  forgetLeader(group: GroupId): void {
    this.#queueCommand(Command.forgetLeader, group);
  }

  campaign(group: GroupId): void {
    this.#queueCommand(Command.campaign, group);
  }

  setVoteOnly(group: GroupId, isVoteOnly: boolean): void {
    this.#queueCommand(Command.setVoteOnly, group).u8(isVoteOnly ? 1 : 0);
  }

  reportUnreachable(group: GroupId, peer: ReplicaId): void {
    this.#queueCommand(Command.reportUnreachable, group).u64(peer);
  }

  reportSnapshot(group: GroupId, peer: ReplicaId, arrived: boolean): void {
    const out = this.#queueCommand(Command.reportSnapshot, group);
    out.u64(peer);
    out.u8(arrived ? 1 : 0);
  }

  provideEntries(group: GroupId, peer: ReplicaId, entries: readonly Entry[]): void {
    const out = this.#queueCommand(Command.provideEntries, group);
    out.u64(peer);
    this.#writeEntries(out, entries);
  }

  provideSnapshot(group: GroupId, peer: ReplicaId, index: Index, term: Term, confState: ConfState): void {
    assert(index > 0 && term > 0, "a snapshot covers at least one entry");
    const out = this.#queueCommand(Command.provideSnapshot, group);
    out.u64(peer);
    out.u64(index);
    out.u64(term);
    writeConfState(out, confState);
  }

  exec(events: RaftEvents): boolean {
    assert(!this.#isInExec, "exec is not nested, and not called again after it failed");
    if (this.#commands.length === 0 && !this.#lastExecHeader.more) return false;
    this.#isInExec = true;
    this.#announcePayloads();
    this.#hasQueuedCommands = false;
    this.#queuedProposalBytes = 0;
    const reader = this.#reader;
    reader.begin(this.#instance.exec(this.#commands.view()));
    if (this.#commands.length > COMMAND_BYTES_RETAINED) this.#commands = new ByteWriter(COMMAND_BYTES_INITIAL);
    else this.#commands.reset();
    this.#lastExecHeader = reader.header();
    reader.deliver(events);
    this.#isInExec = false;
    return this.#lastExecHeader.more || this.#hasQueuedCommands;
  }

  progress(group: GroupId): PeerProgress[] {
    // `#reader` cannot be used, because an event handler may call this method while `#reader` is delivering events.
    const reader = new EventReader(this.#payloads);
    reader.begin(this.#instance.progress(group));
    return reader.progress();
  }

  #writeEntries(out: ByteWriter, entries: readonly Entry[]): void {
    out.u32(entries.length);
    for (const entry of entries) {
      if (entry.kind !== EntryKind.normal || !this.#payloads.isExternal(entry.data.length)) {
        writeEntry(out, entry);
        continue;
      }
      out.u64(entry.index);
      out.u64(entry.term);
      out.u8(entry.kind + EXTERNAL_PAYLOAD_FLAG);
      this.#writeExternalPayload(out, entry.data);
    }
  }

  #writeExternalPayload(out: ByteWriter, data: Uint8Array): void {
    out.u64(this.#payloads.add(data));
    out.u32(data.length);
  }

  /**
   * Tells the Raft core the ids of the payloads that were stored since the last `exec`. A payload is freed when the
   * Raft core reports that no entry refers to its id. It must therefore learn every id, even if it drops the proposal
   * or message that carries the payload.
   */
  #announcePayloads(): void {
    const added = this.#payloads.takeNew();
    if (added === undefined) return;
    const out = this.#commands;
    out.u8(Command.payloadsAdded);
    out.u32(NO_GROUP);
    out.u64(added.first);
    out.u64(added.end);
  }

  #queueCommand(kind: number, group: GroupId, canWait = false): ByteWriter {
    if (!canWait) this.#hasQueuedCommands = true;
    if (!BACKGROUND_COMMANDS.has(kind)) this.#idleTicks.delete(group);
    const out = this.#commands;
    out.u8(kind);
    out.u32(group);
    return out;
  }
}

function writeConfState(out: ByteWriter, state: ConfState): void {
  for (const ids of [state.voters, state.learners, state.votersOutgoing, state.learnersNext]) {
    out.u32(ids.length);
    for (const id of ids) out.u64(id);
  }
  out.u8(state.autoLeave ? 1 : 0);
}

function writeEntry(out: ByteWriter, entry: Entry): void {
  out.u64(entry.index);
  out.u64(entry.term);
  out.u8(entry.kind);
  out.block(entry.data);
}
