import {
  compareLsns,
  entryIndexOf,
  type Index,
  index,
  type Lsn,
  lsnAt,
  positionInEntry,
  rulesAt,
  SherdError,
} from "../../base/index.ts";
import type { ApplyMarker, ApplyPosition, Disk, Env } from "../../env/index.ts";
import { type CommandGate, type LoggedCommand, type StateMachine } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind, type GroupStart } from "../../raft/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import { type CurrentMap, isSkipped } from "../cluster/index.ts";
import {
  type ApplyFailure,
  applyFailuresFileOf,
  encodeApplyFailures,
  type FailedCommand,
  readApplyFailures,
  stopsReplica,
} from "./apply-failures.ts";

/** Every kill during a replay adds a record. Beyond this number, those with the lowest counts are dropped. */
const RECORDS_MAX = 16;
/** The texts of an exception are truncated, because they may contain a whole value. */
const ERROR_LENGTH_MAX = 300;
const STACK_LENGTH_MAX = 8_000;

interface TrackerDependencies {
  readonly env: Pick<Env, "fatal">;
  readonly disk: Pick<Disk, "readFile" | "writeFile" | "removeFile">;
  readonly log: Pick<Log, "term">;
  readonly map: CurrentMap;
  readonly applyMarker?: ApplyMarker | undefined;
}

/** The point at which a replica has stopped. */
export interface CommandStop {
  readonly failed: FailedCommand;
  readonly record: ApplyFailure;
  readonly entry: Entry;
}

const isIn = ({ lsn, term }: Pick<ApplyFailure, "lsn" | "term">, entry: Entry): boolean =>
  entryIndexOf(lsn) === entry.index && term === entry.term;

/**
 * Counts how often each command has ended the process while one replica applied it, and tells the replica where to stop
 * (docs/inside/failed-commands.md).
 *
 * A process that dies without an exception leaves only the `ApplyMarker`. The fatal entry is in the log at the next start,
 * so only the entries that are already there are marked, and new writes pay nothing. The marker is set once per entry, and
 * once per command in an entry that has a record.
 */
export class FailureTracker {
  /** The highest index that is known to be committed, because this replica has begun to apply it. */
  readonly committed: Index;
  /** The highest index at which the log has had an unapplied configuration change since the start. */
  lastConfChange: Index = index(0);
  readonly #deps: TrackerDependencies;
  readonly #name: Pick<GroupStart, "group" | "replica">;
  readonly #lastAtStart: Index;
  #records: readonly ApplyFailure[];
  /** The last command that the gate has let through in the current call of `apply`. */
  #gatedLsn: Lsn | undefined;

  constructor(
    deps: TrackerDependencies,
    { group, replica, applied, last }: Pick<GroupStart, "group" | "replica" | "applied" | "last">,
  ) {
    this.#deps = deps;
    this.#name = { group, replica };
    this.#lastAtStart = last;
    this.#records = readApplyFailures(deps.disk, this.#name);
    const death = deps.applyMarker?.previous;
    const isUnapplied = ({ lsn, term }: Pick<ApplyFailure, "lsn" | "term">): boolean =>
      entryIndexOf(lsn) > applied && deps.log.term(group, entryIndexOf(lsn)) === term;
    if (death?.group === group && isUnapplied(death)) this.#countDeath(death);
    this.committed = index(Math.max(0, ...this.#records.filter(isUnapplied).map(({ lsn }) => entryIndexOf(lsn))));
  }

  /** Call this for the unapplied entries at the start too. */
  onAppended(entry: Entry): void {
    if (entry.kind !== EntryKind.normal && entry.index > this.lastConfChange) this.lastConfChange = entry.index;
  }

  /** Returns the stop if the state machine must not apply any more of the entry. */
  stopIn(entry: Entry, machine: StateMachine): CommandStop | undefined {
    if (this.#records.length === 0) return undefined;
    const record = this.#records.find((one) => isIn(one, entry) && one.lsn >= machine.applied.lsn && stopsReplica(one));
    if (record === undefined) return undefined;
    // Format level 1 cannot pause inside an entry, so it stops before the entry.
    if (record.lsn > machine.applied.lsn && rulesAt(machine.level).appliesCommandByCommand) return undefined;
    const { lsn, count, error, command = nameOf(machine, entry, lsn) } = record;
    const failed: FailedCommand = {
      lsn,
      command,
      cause: error === undefined ? "death" : "exception",
      error: error ?? "the process died without an exception; it may have run out of memory, or hung and been killed",
      failures: count,
    };
    return { failed, record, entry };
  }

  /** Call this before `StateMachine.apply`, and `endApply` afterwards. Nearly all entries need no gate. */
  beginApply(entry: Entry, { applied }: StateMachine): CommandGate | undefined {
    this.#gatedLsn = undefined;
    this.#mark(entry, applied.lsn);
    return this.#records.length === 0 && this.#deps.map.current.skips === undefined ? undefined : this.#gateFor(entry);
  }

  /**
   * Call this between `beginApply` and `endApply`, before the commands of an entry run speculatively. Returns false if
   * they must not, because one of them has failed or is to be skipped. If they end the process, the entry gets a record
   * that blames no command yet.
   */
  beginLookAhead(entry: Entry): boolean {
    if (this.#gateFor(entry) !== undefined) return false;
    this.#mark(entry, lsnAt(entry.index));
    return true;
  }

  endApply(entry: Entry): void {
    if (entry.index <= this.#lastAtStart) this.#deps.applyMarker?.clear();
  }

  #gateFor(entry: Entry): CommandGate | undefined {
    const map = this.#deps.map.current;
    const { group } = this.#name;
    const mayHaveSkip = map.skips?.some((skip) => skip.group === group && entryIndexOf(skip.lsn) === entry.index);
    if (mayHaveSkip !== true && !this.#hasRecordIn(entry)) return undefined;
    return (lsn) => {
      if (this.#records.some((one) => one.lsn === lsn && isIn(one, entry) && stopsReplica(one))) return "stop";
      this.#gatedLsn = lsn;
      this.#mark(entry, lsn);
      return isSkipped(map, group, lsn) ? "skip" : "run";
    };
  }

  #mark({ index: at, term }: Entry, lsn: Lsn): void {
    if (at <= this.#lastAtStart) this.#deps.applyMarker?.set({ group: this.#name.group, lsn, term });
  }

  /** Records the exception durably and ends the process, because the memory may be half changed. */
  fail(entry: Entry, machine: StateMachine, cause: unknown): never {
    this.endApply(entry);
    // An exception just after a command is first attributed to the wrong one. The gate corrects that in the next attempt.
    const { applied } = machine;
    const lsn = this.#gatedLsn ?? (applied.index < entry.index ? applied.lsn : lsnAt(entry.index));
    const error = String(cause).replace(/\s+/g, " ").slice(0, ERROR_LENGTH_MAX);
    const stack = cause instanceof Error ? cause.stack?.slice(0, STACK_LENGTH_MAX) : undefined;
    const command = nameOf(machine, entry, lsn);
    const count = this.#countOf(lsn) + 1;
    this.#put({ lsn, term: entry.term, count, command, error, stack, isRetrying: false });
    const detail = `Shard ${this.#name.group} failed to apply ${command} at LSN ${lsn} (attempt ${count}): ${error}.`;
    const fatal = new SherdError("SHERD_APPLY_FAILED", detail, { cause });
    fatal.stack = `${fatal.message}\nCaused by ${stack ?? error}`;
    return this.#deps.env.fatal(fatal);
  }

  /** Durably allows one more attempt at the command. */
  allowRetry(record: ApplyFailure): void {
    const isSkipTried = isSkipped(this.#deps.map.current, this.#name.group, record.lsn);
    this.#put({ ...record, isRetrying: true, isSkipTried });
  }

  /** Deletes the records of the entries up to this index. */
  forgetThrough(applied: number): void {
    const first = this.#records[0];
    if (first === undefined || entryIndexOf(first.lsn) > applied) return;
    this.#save(this.#records.filter(({ lsn }) => entryIndexOf(lsn) > applied));
  }

  #countDeath({ lsn, term }: ApplyPosition): void {
    const isCommandKnown = this.#records.some((one) => entryIndexOf(one.lsn) === entryIndexOf(lsn));
    this.#put({ lsn, term, count: isCommandKnown ? this.#countOf(lsn) + 1 : 0, isRetrying: false });
  }

  #hasRecordIn(entry: Entry): boolean {
    return this.#records.some((record) => isIn(record, entry));
  }

  #countOf(lsn: Lsn): number {
    return this.#records.find((record) => record.lsn === lsn)?.count ?? 0;
  }

  #put(change: ApplyFailure): void {
    const record = { ...this.#records.find(({ lsn }) => lsn === change.lsn), ...change };
    const others = this.#records.filter(({ lsn }) => lsn !== change.lsn).sort((a, b) => b.count - a.count);
    this.#save([record, ...others].slice(0, RECORDS_MAX).sort((a, b) => compareLsns(a.lsn, b.lsn)));
  }

  #save(records: readonly ApplyFailure[]): void {
    const file = applyFailuresFileOf(this.#name);
    if (records.length === 0) this.#deps.disk.removeFile(file);
    else this.#deps.disk.writeFile(file, encodeApplyFailures(this.#name, records));
    this.#records = records;
  }
}

/** Returns the command at `lsn`, or undefined if there is none or if decoding it is what fails. */
export function commandAt(machine: StateMachine, entry: Entry, lsn: Lsn): LoggedCommand | undefined {
  try {
    return machine.commandAt?.(entry, positionInEntry(lsn));
  } catch {
    // The same exception has been recorded when the command was applied.
    return undefined;
  }
}

const nameOf = (machine: StateMachine, entry: Entry, lsn: Lsn): string =>
  commandAt(machine, entry, lsn)?.name ?? "an entry";
