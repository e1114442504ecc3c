import { assert, crc32, latin1, rulesAt, type Slot } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import {
  ABORTED,
  type CollectionPages,
  type CommandContext,
  type CommandSpec,
  isLoggedRead,
  needsCoordinator,
  Overlay,
  type RowEdit,
  type RunResult,
  runHandler,
  slotFor,
  type TransactionSlices,
} from "sherd/core/execution/commands";
import { needsOrdinaryRead, type RowContext, type ShardPages } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import type { Replica } from "sherd/core/replication/replica";
import { abortCommand } from "sherd/core/storage/btree";
import type { Row } from "sherd/core/storage/store";
import { type Coverage, Violation } from "../world/index.ts";
import { replaceMethods } from "./observed-raft.ts";
import type { SimProcess } from "./process.ts";
import type { CommandOf } from "./sabotage.ts";
import { ESCALATED, type NodeWatcher, nextLsnOf, type RowChange, storedRow } from "./watcher.ts";

type Run = NonNullable<CommandSpec["run"]>;

type ComponentsOf = () => Node["components"] | undefined;

/** Finds the shard that is running a command. The slot does not tell, because slots move. */
function replicaOf({ pages }: CommandContext, componentsOf: ComponentsOf): Replica {
  const { ownership } = pages as ShardPages;
  const replicas = [...(componentsOf()?.replicas.values() ?? [])];
  const replica = replicas.find(({ stateMachine }) => stateMachine.slotSource?.ownership === ownership);
  assert(replica !== undefined, "a command runs on a replica of its node");
  return replica;
}

/** Wraps the command table so that the watcher sees the rows and the reply of every write. */
export function observeCommands(commandOf: CommandOf, watcher: NodeWatcher, componentsOf: ComponentsOf): CommandOf {
  const observed = new Map<number, CommandSpec>();
  return (opcode) => {
    const spec = commandOf(opcode);
    if (spec?.run === undefined || !spec.flags.includes("write")) return spec;
    let shown = observed.get(opcode);
    if (shown === undefined) {
      shown = { ...spec, run: observeRun(spec, spec.run, watcher, componentsOf) };
      observed.set(opcode, shown);
    }
    return shown;
  };
}

/** A JSON replacer for byte arrays and bigints. */
function asText(name: string, value: unknown): unknown {
  // A script's calls travel with its reply only on the node that was asked for them.
  if (name === "scriptCalls") return undefined;
  if (value instanceof Uint8Array) return latin1(value);
  return typeof value === "bigint" ? String(value) : value;
}

/** What a shard's context tells about an abort. The contexts within transactions and scripts lack these members. */
type AbortCause = Partial<Pick<RowContext, "hasCacheMiss" | "isWithinLimits" | "abortError">>;

/** Whether a command that has aborted gets an error reply, as opposed to running again after a cache miss. */
const isRefused = ({ hasCacheMiss }: CommandContext & AbortCause): boolean => hasCacheMiss === false;

const isEscalatedBy = (context: CommandContext & AbortCause): boolean =>
  context.isWithinLimits === false && context.abortError !== undefined && needsCoordinator(context.abortError());

/** A shard escalates such a read after its handler has returned. */
function exceedsLimitsOfLog(spec: CommandSpec, context: CommandContext & AbortCause, reply: RunResult): boolean {
  if (!isLoggedRead(spec)) return false;
  if (context.isWithinLimits === false) return true;
  return reply !== ABORTED && rulesAt(context.level).logsAnyRead && needsOrdinaryRead(spec, reply);
}

/** The recorded effects of a command on its rows. */
interface Watched {
  readonly context: CommandContext;
  readonly rows: readonly string[];
  readonly changes: readonly RowChange[];
}

function watched(context: CommandContext): Watched {
  const rows: string[] = [];
  const changes: RowChange[] = [];
  return { context: watchContext(context, rows, changes), rows, changes };
}

function observeRun(spec: CommandSpec, run: Run, watcher: NodeWatcher, componentsOf: ComponentsOf): Run {
  /** The recordings of transactions and commands that are suspended between two time slices. */
  const begun = new WeakMap<TransactionSlices, Watched>();
  return (context, slot, args) => {
    // A look-ahead must have no effect. If it had one, the replicas' later effects would differ.
    if (context instanceof Overlay) return run(context, slot, args);
    // The coordinator runs commands outside the log. Their effects reach the checkers with the cross-shard batch's
    // prepare.
    if (context.databases !== undefined) return run(context, slot, args);
    const { slices } = context;
    const known = slices && (slices.progress ?? slices.steps) !== undefined ? begun.get(slices) : undefined;
    const seen = known ?? watched(context);
    const reply = runHandler(run, seen.context, slot, args);
    if (slices?.isSuspended === true) {
      begun.set(slices, seen);
      abortCommand();
    }
    const { rows, changes } = seen;
    if (reply !== ABORTED || isRefused(context)) {
      const isEscalated = (reply === ABORTED && isEscalatedBy(context)) || exceedsLimitsOfLog(spec, context, reply);
      const effect = isEscalated ? ESCALATED : `${JSON.stringify(reply, asText)} ${context.nowMs} ${rows.join(" ")}`;
      const { group, stateMachine } = replicaOf(context, componentsOf);
      watcher.onEffect(nextLsnOf(stateMachine.applied), group, spec.name, effect, changes);
    }
    return reply === ABORTED ? abortCommand() : reply;
  };
}

/** Records page writes, because replicas must agree on every page too. */
function watchPages(values: CollectionPages, rows: string[]): CollectionPages {
  return {
    page: (...lsn) => values.page(...lsn),
    peekPage: (...lsn) => values.peekPage(...lsn),
    hasPage: (...lsn) => values.hasPage(...lsn),
    isPageFree: (...page) => values.isPageFree(...page),
    failOnLostPage: (value) => values.failOnLostPage(value),
    putPage(slot, value, page, bytes) {
      rows.push(`page ${slot} ${value} ${page} ${bytes === null ? "deleted" : crc32(bytes)}`);
      values.putPage(slot, value, page, bytes);
    },
    stagePages(slot, value) {
      const staged = values.stagePages?.(slot, value);
      if (staged === undefined) return undefined;
      const added: string[] = [];
      return {
        add(page, bytes) {
          added.push(`page ${slot} ${value} ${page} ${crc32(bytes)}`);
          staged.add(page, bytes);
        },
        commit() {
          for (const row of added) rows.push(row);
          staged.commit();
        },
      };
    },
    editPage(slot, value, edit) {
      const { number, at, lengthAfter, counts, child } = edit;
      const parts = child === undefined ? [edit.key, edit.name, edit.value] : [child.key, child.body];
      const entry = [...parts.map((bytes) => crc32(bytes)), child?.child, child?.subtreeCount].join();
      rows.push(`edit ${slot} ${value} ${number} ${at} ${lengthAfter} ${entry} ${counts?.join()}`);
      values.editPage(slot, value, edit);
    },
    unlink(slot, value, pages) {
      rows.push(`cut ${slot} ${value} ${JSON.stringify(pages)}`);
      values.unlink(slot, value, pages);
    },
    onElementView: () => values.onElementView?.(),
    allocateValueId: () => values.allocateValueId(),
    paging: values.paging,
    charge: (bytes) => values.charge(bytes),
    random: () => values.random(),
    seedsOf: (slot) => values.seedsOf(slot),
  };
}

/** WATCH relies on the version. */
function checkVersion(slot: Slot, key: string, row: Row, version: number): void {
  if (row.version === version) return;
  const versions = `version ${row.version}, not ${version}`;
  throw new Violation("every change of a row changes its version", `slot ${slot}, key ${key}: ${versions}`);
}

interface RowNotes {
  readonly notePut: (slot: Slot, key: string, row: Row) => void;
  readonly noteDelete: (slot: Slot, key: string, deleted: boolean) => void;
}

function rowNotes(context: CommandContext, rows: string[], changes: RowChange[]): RowNotes {
  const notePut = (slot: Slot, key: string, row: Row): void => {
    checkVersion(slot, key, row, context.version);
    const stored = storedRow(row, row.version);
    rows.push(`put ${slot} ${key} ${row.kind} ${row.expiresAtMs} ${row.version} ${stored.checksum}`);
    changes.push({ slot, key, row: stored });
  };
  const noteDelete = (slot: Slot, key: string, deleted: boolean): void => {
    rows.push(`delete ${slot} ${key} ${deleted}`);
    changes.push({ slot, key, row: undefined });
  };
  return { notePut, noteDelete };
}

function noteChanges(
  context: CommandContext,
  moved: Parameters<CommandContext["change"]>[0],
  { notePut, noteDelete }: RowNotes,
): void {
  for (const { slot, key, row } of moved) {
    const at = slotFor(slot, key);
    if (row === null) noteDelete(at, context.latin1(key), context.exists(slot, key) === true);
    else notePut(at, context.latin1(key), row);
  }
}

/** Only the contexts of transactions, scripts and the coordinator have these members, and they are not watched. */
type UnwatchedMember =
  | "mutablePayloads"
  | "isScript"
  | "databases"
  | "subscribers"
  | "abandonSpeculation"
  | "noteVersionRead"
  | "noteBufferedKey";
/** Requires the optional members too. A wrapper that forgot one would silently turn its feature off. */
type WholeContext = CommandContext & Required<Omit<CommandContext, UnwatchedMember | "editRow">>;

function watchContext(context: CommandContext, rows: string[], changes: RowChange[]): WholeContext {
  const { notePut, noteDelete } = rowNotes(context, rows, changes);
  /** The row that was read last, which is the one that `editRow` changes. */
  let found: Row | null | undefined;
  const editRow = (slot: Slot, keyBytes: Uint8Array, edit: RowEdit): void => {
    const { lengthBefore, lengthAfter, chargedBytes } = edit;
    const applyInPlace = (room: Uint8Array): void => {
      edit.applyInPlace(room);
      const row = { ...(found as Row), version: context.version, payload: room.slice(0, lengthAfter) };
      notePut(slotFor(slot, keyBytes), context.latin1(keyBytes), row);
    };
    context.editRow?.(slot, keyBytes, { lengthBefore, lengthAfter, chargedBytes, applyInPlace });
  };
  return {
    nowMs: context.nowMs,
    version: context.version,
    level: context.level,
    get events() {
      return context.events;
    },
    presenceOf: (slot, key) => context.presenceOf?.(slot, key),
    get(slot, key) {
      found = context.get(slot, key);
      return found;
    },
    ...(context.editRow !== undefined && { editRow }),
    metadata: (slot, key) => context.metadata(slot, key),
    exists: (slot, key) => context.exists(slot, key),
    put(slot, keyBytes, row) {
      notePut(slotFor(slot, keyBytes), context.latin1(keyBytes), row);
      context.put(slot, keyBytes, row);
    },
    delete(slot, keyBytes) {
      const deleted = context.delete(slot, keyBytes);
      noteDelete(slotFor(slot, keyBytes), context.latin1(keyBytes), deleted);
      return deleted;
    },
    change(moved) {
      noteChanges(context, moved, { notePut, noteDelete });
      context.change(moved);
    },
    isUnexpired: (expiresAtMs, at) => context.isUnexpired(expiresAtMs, at),
    expiryCutoffMs: (at) => context.expiryCutoffMs(at),
    pages: watchPages(context.pages, rows),
    accessCountOf: (key) => context.accessCountOf(key),
    slotIn: (database, slot) => context.slotIn(database, slot),
    lastSwapOf: (slot) => context.lastSwapOf(slot),
    versionOffsetOf: (slot) => context.versionOffsetOf?.(slot) ?? 0,
    latin1: (bytes) => context.latin1(bytes),
    keysOf: (slot) => context.keysOf(slot),
    keyPage: (from, count) => context.keyPage(from, count),
    storedKeyCount: (slot) => context.storedKeyCount?.(slot) ?? context.keyCount(slot),
    keyCount: (slot) => context.keyCount(slot),
    lengthOf: (slot, key) => context.lengthOf(slot, key),
    charge: (bytes) => context.charge(bytes),
    chargeBuffered: (bytes) => context.chargeBuffered?.(bytes),
    get isPreempted() {
      return context.isPreempted === true;
    },
    get missCount() {
      return context.missCount;
    },
    get workLeft() {
      return context.workLeft;
    },
    escalate: () => context.escalate?.() === true,
    speculativeWorkLeft: () => context.speculativeWorkLeft?.() ?? Number.POSITIVE_INFINITY,
    requireDiskSpace: () => context.requireDiskSpace?.() !== false,
    ...unobservedPartsOf(context),
  };
}

function unobservedPartsOf(context: CommandContext) {
  const { scripts, slices, history, suspension, fencing, pops, replyBytesMax, isOverCeiling } = context;
  const idleSecondsOf = (key: Uint8Array): number | undefined => context.idleSecondsOf?.(key);
  const setTouchesKeys = (touches: boolean): void => context.setTouchesKeys?.(touches);
  const setLookupCounts = (hits: number, misses: number): void => context.setLookupCounts?.(hits, misses);
  const withinWork = <Result>(workMax: number, run: () => Result): Result | undefined =>
    context.withinWork?.(workMax, run);
  const fields = { scripts, slices, history, suspension, fencing, pops, replyBytesMax, isOverCeiling };
  return { ...fields, idleSecondsOf, setTouchesKeys, setLookupCounts, withinWork };
}

/** The message kinds, by the first byte of the message (docs/formats/messages.md). */
const MESSAGE_KINDS = ["", "raft", "transfer", "forward", "answer", "hints", "map wanted", "map", "published"];
const MESSAGE_COUNTERS = MESSAGE_KINDS.map((kind) => `message: ${kind}`);

const FORWARD = 3;
const REQUEST_AT = 1;
const SESSION_AT = 17;

/** Returns the session id and sequence number of a forwarded write. */
function numberOf(view: DataView): string | undefined {
  const session = view.getBigUint64(SESSION_AT, true);
  return session === 0n ? undefined : `${session} ${view.getBigUint64(SESSION_AT + 8, true)}`;
}

/** Wraps links so that the watcher sees sent messages, and the process may crash at any send or socket write. */
export function observeLinks(
  links: PeerLinks,
  process: SimProcess,
  coverage: Coverage,
  watcher: NodeWatcher,
): PeerLinks {
  const sent = new Set<string>();
  return {
    send: (to, message, ...options) => {
      process.request("links send");
      coverage.count(MESSAGE_COUNTERS[message[0] ?? 0] ?? "message: ?");
      const forward =
        message[0] === FORWARD ? new DataView(message.buffer, message.byteOffset, message.length) : undefined;
      watcher.onSent(message, forward?.getBigUint64(REQUEST_AT, true));
      const numbered = forward && numberOf(forward);
      if (numbered !== undefined && sent.has(numbered)) coverage.count("forwarded write sent again");
      else if (numbered !== undefined) sent.add(numbered);
      links.send(to, message, ...options);
    },
    sendParts: (to, parts) => links.sendParts(to, parts),
    sendBusy: (message, isBlocked) => {
      coverage.count("message: busy notice");
      links.sendBusy(message, isBlocked);
    },
    writeQueued: () => {
      process.request("links flush");
      links.writeQueued();
    },
    queuedBytes: (node, lane) => links.queuedBytes(node, lane),
    sendMark: (node) => links.sendMark(node),
    hasSent: (node, mark) => links.hasSent(node, mark),
    droppedMessages: (node) => links.droppedMessages(node),
    isUp: (node) => links.isUp(node),
    healthOf: (node) => links.healthOf(node),
    peersWithMoreLinks: () => links.peersWithMoreLinks(),
    isTooOld: (node) => links.isTooOld(node),
    hasBetterConnectedPeer: () => links.hasBetterConnectedPeer(),
  };
}

/** Wraps the node that client connections use, so that the watcher sees their reads. */
export function observeReads(node: Node, watcher: NodeWatcher): Node {
  return replaceMethods(node, {
    execute(request) {
      if (request.allowStale || request.spec.flags.includes("write")) return node.execute(request);
      const answered = watcher.onRead(request.slot, request.spec.name, request.shard);
      node.execute(
        replaceMethods(request, {
          complete(reply) {
            if (reply.type !== "error") answered();
            request.complete(reply);
          },
        }),
      );
    },
  });
}
