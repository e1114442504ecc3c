/** Decodes the events that `packages/raft-core/src/output.rs` encodes. See docs/formats/raft-core.md. */
import {
  assert,
  concatBytes,
  EMPTY_BYTES,
  type GroupId,
  type Index,
  type ReplicaId,
  type Term,
} from "../base/index.ts";
import type { CoreOutput } from "./instance.ts";
import type { PayloadStore } from "./payload-store.ts";
import type {
  ConfState,
  DropReason,
  Entry,
  EntryKind,
  LogFinding,
  OutMessage,
  PeerProgress,
  RaftEvents,
  Role,
} from "./types.ts";

const EventKind = {
  proposed: 1,
  dropped: 2,
  message: 3,
  ready: 4,
  committed: 5,
  readReady: 6,
  readDropped: 7,
  role: 8,
  entriesNeeded: 9,
  snapshotNeeded: 10,
  confState: 11,
  payloadsReleased: 12,
  logFinding: 13,
} as const;

/** A flag in an entry's kind or a message's type, which means that a payload is in the `PayloadStore`. */
const EXTERNAL_PAYLOAD_FLAG = 0x80;

const ReadyFlag = { hardState: 1, snapshot: 2, mustSync: 4 } as const;

const TWO_32 = 0x1_0000_0000;
const NO_ENTRIES: readonly Entry[] = [];
const NO_MESSAGES: readonly OutMessage[] = [];
const FINDING_KINDS = ["forgotten", "diverged", "compare"] as const;
const PROGRESS_STATES = ["probe", "replicate", "snapshot"] as const;

/** The header that precedes the events in the output of `exec`. */
export interface ExecHeader {
  readonly more: boolean;
  readonly messagesMalformed: number;
  readonly messagesOverBudget: number;
  readonly heldBytes: number;
}

/**
 * Decodes one output of the Raft core at a time, sequentially. The byte arrays that it delivers are views of that
 * output.
 */
export class EventReader {
  readonly #payloads: PayloadStore;
  #bytes: Uint8Array = EMPTY_BYTES;
  #view: DataView = new DataView(EMPTY_BYTES.buffer);
  #at = 0;
  #end = 0;

  constructor(payloads: PayloadStore) {
    this.#payloads = payloads;
  }

  begin(output: CoreOutput): void {
    this.#bytes = output.bytes;
    this.#view = output.view;
    this.#at = output.from;
    this.#end = output.to;
  }

  header(): ExecHeader {
    return {
      more: this.#u32() !== 0,
      messagesMalformed: this.#u32(),
      messagesOverBudget: this.#u32(),
      heldBytes: this.#u32(),
    };
  }

  deliver(events: RaftEvents): void {
    while (this.#at < this.#end) {
      const kind = this.#u8();
      const group = this.#u32() as GroupId;
      if (!this.#deliverTraffic(kind, group, events)) this.#deliverState(kind, group, events);
    }
  }

  /** Delivers the frequent events of normal operation. Returns false for any other event. */
  #deliverTraffic(kind: number, group: GroupId, events: RaftEvents): boolean {
    switch (kind) {
      case EventKind.proposed:
        events.onProposed(group, this.#u64(), this.#u64() as Term, this.#u64() as Index);
        return true;
      case EventKind.message:
        events.onMessage(group, this.#message());
        return true;
      case EventKind.ready:
        this.#ready(group, events);
        return true;
      case EventKind.committed:
        events.onCommitted(group, this.#entries());
        return true;
      case EventKind.readReady:
        events.onReadReady(group, this.#u64(), this.#u64() as Index);
        return true;
      default:
        return false;
    }
  }

  /** Delivers the infrequent events, such as state changes. */
  #deliverState(kind: number, group: GroupId, events: RaftEvents): void {
    switch (kind) {
      case EventKind.dropped:
        events.onDropped(group, this.#u64(), this.#u8() as DropReason);
        return;
      case EventKind.readDropped:
        events.onReadDropped(group, this.#u64(), this.#u8() as DropReason);
        return;
      case EventKind.role:
        events.onRole(group, this.#u8() as Role, this.#u64() as ReplicaId, this.#u64() as Term);
        return;
      case EventKind.entriesNeeded:
        events.onEntriesNeeded(
          group,
          this.#u64() as ReplicaId,
          this.#u64() as Index,
          this.#u64() as Index,
          this.#u64(),
        );
        return;
      case EventKind.snapshotNeeded:
        events.onSnapshotNeeded(group, this.#u64() as ReplicaId, this.#u64() as Index);
        return;
      case EventKind.confState:
        events.onConfState(group, this.#confState());
        return;
      case EventKind.logFinding:
        events.onLogFinding(group, this.#logFinding());
        return;
      case EventKind.payloadsReleased:
        for (let left = this.#u32(); left > 0; left -= 1) this.#payloads.drop(this.#u64());
        return;
      default:
        assert(false, `event ${kind} of the Raft core is known`);
    }
  }

  progress(): PeerProgress[] {
    const peers: PeerProgress[] = [];
    while (this.#at < this.#end) {
      const peer = this.#u64() as ReplicaId;
      const matched = this.#u64() as Index;
      const next = this.#u64() as Index;
      const recentActive = this.#u8() !== 0;
      const state = PROGRESS_STATES[this.#u8()];
      assert(state !== undefined, "a peer's progress has a known state");
      peers.push({ peer, matched, next, recentActive, state });
    }
    return peers;
  }

  #ready(group: GroupId, events: RaftEvents): void {
    const number = this.#u64();
    const flags = this.#u8();
    const hardState =
      (flags & ReadyFlag.hardState) === 0
        ? undefined
        : { term: this.#u64() as Term, vote: this.#u64() as ReplicaId, commit: this.#u64() as Index };
    const snapshot =
      (flags & ReadyFlag.snapshot) === 0
        ? undefined
        : { index: this.#u64() as Index, term: this.#u64() as Term, confState: this.#confState() };
    const entries = this.#entries();
    const mustSync = (flags & ReadyFlag.mustSync) !== 0;
    events.onReady({ group, number, hardState, entries, snapshot, mustSync, messagesAfterPersist: this.#messages() });
  }

  #logFinding(): LogFinding {
    const kind = FINDING_KINDS[this.#u8()];
    assert(kind !== undefined, "a finding has a known kind");
    const leader = this.#u64() as ReplicaId;
    return { kind, leader, term: this.#u64() as Term, index: this.#u64() as Index, entries: this.#entries() };
  }

  #messages(): readonly OutMessage[] {
    const count = this.#u32();
    if (count === 0) return NO_MESSAGES;
    const messages: OutMessage[] = [];
    for (let i = 0; i < count; i += 1) messages.push(this.#message());
    return messages;
  }

  #message(): OutMessage {
    const to = this.#u64() as ReplicaId;
    const type = this.#u8();
    const bytes = this.#block();
    if (type < EXTERNAL_PAYLOAD_FLAG) return { to, type, bytes };
    const parts = this.#payloads.restorePayloads(bytes);
    const whole = parts.length === 1 ? parts[0] : undefined;
    if (whole !== undefined) return { to, type: type - EXTERNAL_PAYLOAD_FLAG, bytes: whole };
    return {
      to,
      type: type - EXTERNAL_PAYLOAD_FLAG,
      parts,
      get bytes() {
        return concatBytes(parts);
      },
    };
  }

  #entries(): readonly Entry[] {
    const count = this.#u32();
    if (count === 0) return NO_ENTRIES;
    const entries: Entry[] = [];
    for (let i = 0; i < count; i += 1) {
      const index = this.#u64() as Index;
      const term = this.#u64() as Term;
      const kind = this.#u8();
      if (kind < EXTERNAL_PAYLOAD_FLAG) entries.push({ index, term, kind: kind as EntryKind, data: this.#block() });
      else
        entries.push({
          index,
          term,
          kind: (kind - EXTERNAL_PAYLOAD_FLAG) as EntryKind,
          data: this.#payloads.get(this.#u64()),
        });
    }
    return entries;
  }

  #confState(): ConfState {
    return {
      voters: this.#ids(),
      learners: this.#ids(),
      votersOutgoing: this.#ids(),
      learnersNext: this.#ids(),
      autoLeave: this.#u8() !== 0,
    };
  }

  #ids(): ReplicaId[] {
    const count = this.#u32();
    const ids: ReplicaId[] = [];
    for (let i = 0; i < count; i += 1) ids.push(this.#u64() as ReplicaId);
    return ids;
  }

  #u8(): number {
    const at = this.#at;
    this.#at = at + 1;
    return this.#view.getUint8(at);
  }

  #u32(): number {
    const at = this.#at;
    this.#at = at + 4;
    return this.#view.getUint32(at, true);
  }

  #u64(): number {
    const at = this.#at;
    this.#at = at + 8;
    const high = this.#view.getUint32(at + 4, true);
    assert(high < 0x20_0000, "the Raft core's numbers are safe integers");
    return high * TWO_32 + this.#view.getUint32(at, true);
  }

  #block(): Uint8Array {
    const length = this.#u32();
    const at = this.#at;
    this.#at = at + length;
    return this.#bytes.subarray(at, at + length);
  }
}
