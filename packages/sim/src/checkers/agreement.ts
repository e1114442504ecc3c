import { crc32, type GroupId, type Index, META_GROUP, type ReplicaId, type Slot, type Term } from "sherd/core/base";
import type { ShardLimits, SlotReport, StateMachine } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { type ConfState, type Entry, type GroupStart, type Ready, Role } from "sherd/core/raft";
import { allShardsOf, type ClusterMap } from "sherd/core/replication/cluster";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import type { Log } from "sherd/core/storage/wal";
import { withoutHistory } from "../network/index.ts";
import {
  ESCALATED,
  entryIndexOf,
  LSNS_PER_ENTRY,
  type Lsn,
  type NodeWatcher,
  nextLsnOf,
  type RowChange,
  type SimHost,
} from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { ConfigurationHistory, NodeConfigurations } from "./configurations.ts";
import { Durability } from "./durability.ts";
import { Handovers } from "./handovers.ts";
import { LeaderConduct } from "./leaders.ts";
import { SlotOwnership } from "./ownership.ts";
import { termOf } from "./raft-messages.ts";
import { ReadRounds } from "./read-rounds.ts";
import { RebuiltState } from "./rebuilt-state.ts";
import { RequestIds } from "./request-ids.ts";
import { AppliedRows } from "./rows.ts";
import { SessionTable } from "./session-table.ts";

type DiskHistory = Pick<SimHost, "mayHaveLostData" | "hasAnotherDisk">;
const INTACT: DiskHistory = { mayHaveLostData: false, hasAnotherDisk: false };

interface NodeReport {
  readonly by: string;
  readonly what: string;
}

/**
 * Checks the invariants that span nodes as soon as a node reports an event: one leader per term, one entry per index,
 * and identical effects for each entry. Its watchers also check what each node recovers after a restart.
 */
export class Agreement {
  readonly #world: World;
  readonly handovers: Handovers;
  /** The moments at which leaders were elected. Leaderships are transferred even without faults. */
  readonly elections: number[] = [];
  /** The virtual time at which each group got its first leader. */
  readonly firstElectionMs: Map<GroupId, number> = new Map();
  readonly #leaders: Map<string, NodeReport> = new Map();
  readonly #entries: Map<string, NodeReport> = new Map();
  readonly #effects: Map<string, NodeReport> = new Map();
  readonly rows: AppliedRows = new AppliedRows(crc32);
  readonly ownership: SlotOwnership = new SlotOwnership();
  readonly configurations: ConfigurationHistory = new ConfigurationHistory();
  readonly sessions: SessionTable;
  readonly rounds: ReadRounds = new ReadRounds(() => this.#world.nowMs);

  constructor(
    world: World,
    firstOwnerOf: (slot: Slot) => GroupId,
    limits: Pick<ShardLimits, "sessions" | "clientSessions" | "replyRoom"> = {},
  ) {
    this.#world = world;
    this.handovers = new Handovers(firstOwnerOf, () => world.moment());
    this.sessions = new SessionTable(limits.sessions, limits.clientSessions, limits.replyRoom !== undefined);
    this.sessions.twoPhase.onDecided = (batch) => this.handovers.decided(batch);
  }

  /** Returns the watcher for one node. `disk` says which losses of durable data must be expected. */
  watch(name: string, disk: () => DiskHistory = () => INTACT): NodeWatcher {
    return new Watcher(name, disk, this.#world, this);
  }

  elected(group: GroupId): void {
    this.elections.push(this.#world.lastMoment);
    if (!this.firstElectionMs.has(group)) this.firstElectionMs.set(group, this.#world.nowMs);
  }

  leads(group: GroupId, term: Term, by: string): void {
    this.#agree(this.#leaders, "at most one leader per term", `group ${group}, term ${term}`, { by, what: by });
  }

  committed(group: GroupId, entry: Entry, by: string): void {
    const what = `term ${entry.term}, kind ${entry.kind}, ${entry.data.length} bytes, crc ${crc32(entry.data)}`;
    const lsn = `group ${group}, index ${entry.index}`;
    const isNew = !this.#entries.has(lsn);
    this.#agree(this.#entries, "committed entries match", lsn, { by, what });
    this.configurations.committed(group, entry);
    if (group === META_GROUP) return;
    const { flushes, batches, hasUncertainSwap } = this.sessions.committed(group, entry);
    if (hasUncertainSwap) this.rows.stopComparing(group);
    for (const flush of flushes) this.rows.flushed(group, flush);
    for (const batch of batches) {
      this.handovers.written(group, batch.lsn, batch.rows);
      this.rows.record(group, batch.lsn, batch.rows);
      const handover = this.handovers.finished(group, batch.lsn, batch.changes);
      if (handover === undefined) continue;
      this.#world.trace.event(`slots ${JSON.stringify(handover)} are handed over`);
      this.rows.handOver(handover, batch.lsn, (shard) => this.sessions.databasesOf(shard));
    }
    if (!isNew) return;
    for (const { sender, isPipelined } of this.sessions.retriesIn(group, entry.index)) {
      this.#world.coverage.count(`retry after a lost reply: ${sender} session${isPipelined ? ", pipelined" : ""}`);
    }
  }

  effects(group: GroupId, lsn: Lsn, what: string, by: string): void {
    const where = `group ${group}, index ${entryIndexOf(lsn)}, position ${lsn % LSNS_PER_ENTRY}`;
    this.#agree(this.#effects, "replicas apply entries identically", where, { by, what });
  }

  #agree(reports: Map<string, NodeReport>, invariant: string, lsn: string, now: NodeReport): void {
    const before = reports.get(lsn);
    if (before === undefined) reports.set(lsn, now);
    else if (before.what !== now.what) {
      throw new Violation(invariant, `${lsn}: ${before.by} had ${before.what}; ${now.by} has ${now.what}`);
    }
  }
}

class Watcher implements NodeWatcher {
  readonly #name: string;
  readonly #world: World;
  readonly #agreement: Agreement;
  readonly #disk: () => DiskHistory;
  readonly #durability: Durability;
  readonly #requestIds: RequestIds;
  readonly #configurations: NodeConfigurations;
  readonly #rebuilt: RebuiltState;
  readonly #conduct: LeaderConduct;
  #boots = 1;
  /**
   * A sole voter elects itself before its term is durable, so after a crash it may win the same term again. Its election
   * waits here until the term is durable, or appears in a message or a committed entry.
   */
  readonly #tentative: Map<GroupId, { readonly term: Term; readonly by: string }> = new Map();
  /** The cluster map that was checked last. */
  #map: ClusterMap | undefined;
  /** The slots of each replica that were checked last. */
  readonly #reports: Map<GroupId, SlotReport> = new Map();
  /** The position that the current process applied last in each group. */
  readonly #last: Map<GroupId, Lsn> = new Map();
  /** The groups whose applied position may jump, because they received a snapshot. */
  readonly #jumping: Set<GroupId> = new Set();
  /** The effects of the command that is being applied. */
  #applying:
    | {
        readonly group: GroupId;
        readonly lsn: Lsn;
        effects: string;
        readonly command: string;
        readonly changes: RowChange[];
      }
    | undefined;

  constructor(name: string, disk: () => DiskHistory, world: World, agreement: Agreement) {
    this.#name = name;
    this.#disk = disk;
    this.#durability = new Durability(name, (group, term) => this.#confirmElection(group, term));
    this.#requestIds = new RequestIds(name);
    this.#configurations = new NodeConfigurations(name, agreement.configurations, world.coverage);
    this.#rebuilt = new RebuiltState(world.coverage);
    this.#conduct = new LeaderConduct(name);
    this.#world = world;
    this.#agreement = agreement;
  }

  onOpen(start: GroupStart): void {
    this.#configurations.opened(start.group, start.applied, start.confState);
    this.#rebuilt.opened(start.group, start.applied);
    this.#conduct.roleChanged(start.group, start.hardState.term, false, this.#world.nowMs);
  }

  onConfChange(group: GroupId, entry: Entry): void {
    this.#configurations.changing(group, entry.index);
  }

  onConfState(group: GroupId, confState: ConfState): void {
    this.#configurations.changed(group, confState);
  }

  onRole(group: GroupId, role: Role, leader: ReplicaId, term: Term): void {
    this.#world.trace.event(`${this.#name} group ${group}: role ${role}, leader ${leader}, term ${term}`);
    this.#rebuilt.roleChanged(group, role === Role.leader);
    this.#conduct.roleChanged(group, term, role === Role.leader, this.#world.nowMs);
    if (role !== Role.leader) return;
    this.#world.coverage.count("leader elected");
    this.#agreement.elected(group);
    const by = `${this.#name} boot ${this.#boots}`;
    const isTentative = this.#configurations.isSoleVoter(group, leader) && this.#durability.termOf(group) < term;
    if (isTentative) this.#tentative.set(group, { term, by });
    else this.#agreement.leads(group, term, by);
  }

  #confirmElection(group: GroupId, term: number): void {
    const election = this.#tentative.get(group);
    if (election === undefined || term < election.term) return;
    this.#tentative.delete(group);
    this.#agreement.leads(group, election.term, election.by);
  }

  onCommitted(group: GroupId, entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#world.trace.mix(entry.index);
      this.#confirmElection(group, entry.term);
      this.#agreement.committed(group, entry, this.#name);
      this.#configurations.committed(group, entry);
      this.#rebuilt.committed(group, this.#agreement.sessions.retriesIn(group, entry.index));
    }
  }

  onReady(ready: Ready): void {
    if (ready.snapshot !== undefined) {
      this.#world.coverage.count("snapshot accepted");
      this.#configurations.restored(ready.group, ready.snapshot.index, ready.snapshot.confState);
      this.#rebuilt.replaced(ready.group);
      this.#jumping.add(ready.group);
      this.#last.delete(ready.group);
    }
    if (ready.entries.length > 0) this.#world.coverage.count("append");
  }

  onDropped(_group: GroupId): void {
    this.#world.coverage.count("proposal dropped");
  }

  onRoundBegun(group: GroupId, context: number): void {
    this.#requestIds.given("round", context, this.#boots);
    this.#agreement.rounds.began(group, `${this.#name} ${context}`);
  }

  onRoundConfirmed(group: GroupId, context: number): void {
    this.#agreement.rounds.confirmed(group, `${this.#name} ${context}`);
  }

  onRead(slot: Slot, what: string, shard?: GroupId): () => void {
    const came = this.#agreement.rounds.came();
    const groups = (): readonly GroupId[] => (shard === undefined ? this.#agreement.handovers.ownersOf(slot) : [shard]);
    return () => this.#agreement.rounds.answered(groups(), came, what, this.#name);
  }

  onSent(message: Uint8Array, request: bigint | undefined): void {
    this.#durability.sent(message);
    const stated = this.#tentative.size > 0 ? termOf(withoutHistory(message)) : undefined;
    if (stated !== undefined) this.#confirmElection(stated.group, stated.term);
    if (request !== undefined) this.#requestIds.given("request", request, this.#boots);
    const sent = message[0] === MessageTag.forward ? decodeMessage(message) : undefined;
    if (sent?.tag !== MessageTag.forward || sent.forward.confirmation === undefined) return;
    this.#conduct.forwarded(sent.forward);
    this.#world.coverage.count("forwarded read states a term");
    this.#agreement.rounds.statedTerm(sent.forward.group, this.#name);
  }

  onEffect(lsn: Lsn, group: GroupId, command: string, effect: string, changes: readonly RowChange[]): void {
    if (this.#applying?.lsn !== lsn || this.#applying.group !== group) {
      this.#finish();
      this.#applying = { group, lsn, command, effects: "", changes: [] };
    }
    this.#applying.effects += `${command} ${effect}; `;
    this.#applying.changes.push(...changes);
  }

  onIterationEnd(node: Node): void {
    const { map } = node;
    for (const replica of node.replicas()) {
      if (replica.stopped !== undefined) continue;
      this.#configurations.check(replica.group, replica.stateMachine.applied, replica.corruption !== undefined);
      this.#rebuilt.sentSnapshots(replica.group, replica.transfers.counts.sent);
      this.#checkSlots(replica.group, replica.stateMachine);
      this.#conduct.check(replica, this.#world.nowMs);
      if (replica.stateMachine.allowsLeases === true) this.#agreement.rounds.allowsLeases(replica.group);
    }
    if (map !== this.#map) {
      this.#agreement.ownership.check(this.#name, map);
      for (const { group, creation } of allShardsOf(map))
        if (creation !== undefined) this.#agreement.sessions.firstLevels.set(group, creation.level);
    }
    this.#map = map;
    this.#finish();
  }

  #checkSlots(group: GroupId, { slotSource, applied }: StateMachine): void {
    if (slotSource?.ownership.hasTakenPartInMove !== true) return;
    const { report } = slotSource.ownership;
    if (this.#reports.get(group) === report) return;
    this.#reports.set(group, report);
    const end = nextLsnOf(applied);
    this.#agreement.handovers.checkReplica(this.#name, group, end, report);
  }

  onProcessEnd(): void {
    this.#applying = undefined;
    this.#last.clear();
    this.#jumping.clear();
    this.#conduct.processEnded();
    this.#boots += 1;
  }

  onImage(rows: ReadonlyMap<string, Uint8Array>): void {
    if (!this.#disk().mayHaveLostData) this.#agreement.rows.check(this.#name, rows);
  }

  watchLog(log: Log): Log {
    if (this.#disk().hasAnotherDisk) this.#durability.forget();
    const watched = this.#durability.watch(log);
    // The remaining terms have not survived the crash.
    this.#tentative.clear();
    return watched;
  }

  #finish(): void {
    const step = this.#applying;
    if (step === undefined) return;
    const { group, lsn, command } = step;
    this.#applying = undefined;
    const isEscalated = step.effects.endsWith(` ${ESCALATED}; `);
    this.#agreement.sessions.applied(group, lsn, command, this.#name, this.#last.get(group), isEscalated);
    if (!this.#jumping.has(group)) this.#last.set(group, lsn);
    this.#agreement.effects(group, lsn, step.effects, this.#name);
    this.#agreement.handovers.written(group, lsn, step.changes);
    this.#agreement.rows.applied(group, lsn, step.changes);
  }
}

/** A replica's applied index and a checksum of its rows. */
export interface ReplicaState {
  readonly node: string;
  readonly group: GroupId;
  readonly applied: Index;
  readonly digest: number;
}

/** Checks that replicas with the same applied index have the same rows. */
export function compareStates(states: readonly ReplicaState[]): void {
  const first = new Map<string, ReplicaState>();
  for (const state of states) {
    const lsn = `group ${state.group}, index ${state.applied}`;
    const other = first.get(lsn);
    if (other === undefined) first.set(lsn, state);
    else if (other.digest !== state.digest) {
      throw new Violation("replicas have identical rows", `${lsn}: the rows of ${other.node} and ${state.node} differ`);
    }
  }
}
