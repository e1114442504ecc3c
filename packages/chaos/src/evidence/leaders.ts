import type { FaultRecord, Period } from "@sherd/sim/evidence";
import { Role } from "sherd/core/raft";

/** What a node's status says about one of its replicas. */
export interface ReplicaReport {
  readonly group: number;
  readonly role: Role;
  readonly term: number;
}

interface Group {
  /** The nodes that have a replica. These tests never move one. */
  readonly hosts: Set<string>;
  /** The highest term that a node has reported. */
  term: number;
  /** The last leader that has reported, and when it was last asked. */
  leader?: { readonly host: string; readonly term: number; readonly askedMs: number };
}

/** Derives the voters, leaders and elections of all groups from the reports of the nodes. */
export class Leaders {
  readonly #record: FaultRecord;
  readonly #groups: Map<number, Group> = new Map();

  constructor(record: FaultRecord) {
    this.#record = record;
  }

  /** The report was true at some time of `period`. A node that stops reporting leads until another one does. */
  onReport(host: string, { group, role, term }: ReplicaReport, period: Period): void {
    const known = this.#groups.get(group) ?? { hosts: new Set(), term };
    this.#groups.set(group, known);
    if (!known.hosts.has(host)) this.#record.setVoters(group, [[...known.hosts.add(host)]], period.untilMs);
    const { leader } = known;
    // No later term was known when the last leader was asked.
    const sinceMs = leader?.askedMs ?? period.fromMs;
    if (term > known.term) this.#record.add("elected", { group }, sinceMs, period.untilMs);
    known.term = Math.max(known.term, term);
    if (role !== Role.leader) return this.#record.end("leading", { host, group }, period.untilMs);
    if (leader !== undefined && term < leader.term) return;
    known.leader = { host, term, askedMs: period.fromMs };
    if (term === leader?.term) return;
    if (leader !== undefined) this.#record.end("leading", { host: leader.host, group }, period.untilMs);
    // Any voter may have led a term that no report has shown.
    if (leader !== undefined && term > leader.term + 1)
      for (const voter of known.hosts) this.#record.add("leading", { host: voter, group }, sinceMs, period.untilMs);
    this.#record.add("leading", { host, group }, sinceMs);
  }
}
