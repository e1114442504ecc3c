import { type Level, rulesAt, SherdError } from "../../base/index.ts";
import { type CommandSpec, OK, type Reply } from "../../execution/commands/index.ts";
import {
  decodeLevel,
  ENTRY_APPLIED,
  EntryDecoder,
  initialSystemRows,
  joiningSystemRows,
  KeylessStateMachine,
  LevelState,
  Opcode,
  type ReplySink,
} from "../../execution/state-machine/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import { decodeAnnouncement } from "./announcement.ts";
import { announceNode, changeUsers, decodeMap, encodeMapWithSecret, usersVersion } from "./map.ts";
import { decodeMapEdit, editMap, type MapEdit } from "./map-edit.ts";
import { changeMembers, decodeMembersChange, type MembersChange, membershipOf } from "./membership.ts";
import type { ClusterMap, NodeInfo } from "./types.ts";
import { decodeUsersChange, type UsersChange } from "./users.ts";

const MAP_ROW = "map";

/**
 * The error kind for a change of the map that was based on an outdated version. The error text is the
 * current version.
 */
export const MAP_CONFLICT = "CONFLICT";

/** Initial rows of a meta replica that is created at bootstrap. The bootstrap plan is its first map. */
export function metaSystemRows(plan: ClusterMap): Map<string, Uint8Array> {
  const rows = initialSystemRows(plan.metaReplicas.map((member) => member.replica));
  rows.set(MAP_ROW, encodeMapWithSecret(plan));
  return rows;
}

/**
 * Initial rows of a meta replica that is added later. It uses its node's map until a snapshot brings the group's map.
 */
export function waitingMetaRows(map: ClusterMap): Map<string, Uint8Array> {
  return joiningSystemRows().set(MAP_ROW, encodeMapWithSecret(map));
}

/**
 * The state machine of the meta group. Its state is the cluster map, which it stores in one row. `onMap` is called with
 * the initial map and with every new one.
 */
export class MetaStateMachine extends KeylessStateMachine {
  readonly #level: LevelState;
  readonly #keyspace: Keyspace;
  readonly #onMap: (map: ClusterMap) => void;
  readonly #decoder: EntryDecoder = new EntryDecoder();
  #map: ClusterMap;

  constructor(keyspace: Keyspace, onMap: (map: ClusterMap) => void) {
    super(keyspace);
    this.#keyspace = keyspace;
    this.#onMap = onMap;
    this.#level = LevelState.read((name) => keyspace.system(name), "the meta group");
    const row = keyspace.system(MAP_ROW);
    if (row === undefined) throw new SherdError("SHERD_STORE_DAMAGED", "The meta group's rows have no cluster map.");
    this.#map = decodeMap(row, "the meta group's rows");
    onMap(this.#map);
  }

  get level(): Level {
    return this.#level.current;
  }

  apply(entry: Entry, replies: ReplySink | undefined): typeof ENTRY_APPLIED {
    const decoder = this.#decoder;
    decoder.open(entry.data, `meta group, index ${entry.index}`);
    let map = this.#map;
    for (let position = 0; decoder.next(); position += 1) {
      const { opcode, args } = decoder.command;
      let reply: Reply = OK;
      if (opcode === Opcode.announce) map = announceNode(map, parseNode(args[0]), entry.index, rulesAt(this.level));
      else if (opcode === Opcode.users) {
        const changed = changeUsers(map, parseUsers(args[0]), entry.index);
        reply = usersReply(map, changed);
        map = changed;
      } else if (opcode === Opcode.members) {
        const changed = changeMembers(map, parseMembers(args[0]), entry.index);
        reply = membersReply(map, changed);
        map = changed;
      } else if (opcode === Opcode.editMap) {
        const changed = editMap(map, parseEdit(args[0]), entry.index, this.#level.current);
        reply = editReply(map, changed);
        map = changed;
      } else if (opcode === Opcode.level) this.#level.raise(decodeLevel(args[0], `Meta group, index ${entry.index}`));
      else if (opcode !== Opcode.time) {
        throw new SherdError("SHERD_ENTRY_UNREADABLE", `Meta group, index ${entry.index}: unknown command ${opcode}.`);
      }
      replies?.reply(position, reply);
    }
    this.applied.logTimeMs = Math.max(this.applied.logTimeMs, decoder.logTimeMs);
    this.applied.advance(entry.index, entry.term);
    this.#level.endOfEntry();
    if (map !== this.#map) {
      this.#map = map;
      this.#onMap(map);
    }
    return ENTRY_APPLIED;
  }

  protected read({ opcode }: CommandSpec): Reply {
    if (opcode === Opcode.mapVersion) return { type: "integer", value: this.#map.version };
    return { type: "error", kind: "ERR", text: "the meta group has no keys" };
  }

  saveSystemRows(): void {
    this.applied.write((name, bytes) => this.#keyspace.putSystem(name, bytes));
    this.#level.writeChanges((name, bytes) => this.#keyspace.putSystem(name, bytes));
    this.#keyspace.putSystem(MAP_ROW, encodeMapWithSecret(this.#map));
  }
}

function parseNode(bytes: Uint8Array | undefined): NodeInfo {
  const info = bytes === undefined ? undefined : decodeAnnouncement(bytes);
  if (info === undefined) throw new SherdError("SHERD_ENTRY_UNREADABLE", "An announcement names no node.");
  return info;
}

function parseUsers(bytes: Uint8Array | undefined): UsersChange {
  const change = bytes === undefined ? undefined : decodeUsersChange(bytes);
  if (change === undefined) throw new SherdError("SHERD_ENTRY_UNREADABLE", "A change of users holds none.");
  return change;
}

function parseMembers(bytes: Uint8Array | undefined): MembersChange {
  const change = bytes === undefined ? undefined : decodeMembersChange(bytes);
  if (change === undefined) throw new SherdError("SHERD_ENTRY_UNREADABLE", "A change of members names none.");
  return change;
}

function parseEdit(bytes: Uint8Array | undefined): MapEdit {
  const edit = bytes === undefined ? undefined : decodeMapEdit(bytes);
  if (edit === undefined) throw new SherdError("SHERD_ENTRY_UNREADABLE", "An edit of the cluster map cannot be read.");
  return edit;
}

/** Replies with the new map version, or with a conflict error that holds the current version. */
function editReply(before: ClusterMap, after: ClusterMap): Reply {
  if (after === before) return { type: "error", kind: MAP_CONFLICT, text: String(before.version) };
  return { type: "integer", value: after.version };
}

/** Replies with the new membership version, or with a conflict error that holds the current version. */
function membersReply(before: ClusterMap, after: ClusterMap): Reply {
  const { version } = membershipOf(after);
  return after === before
    ? { type: "error", kind: MAP_CONFLICT, text: String(version) }
    : { type: "integer", value: version };
}

/** Replies with the new version of the user list, or with a conflict error that holds the current version. */
function usersReply(before: ClusterMap, after: ClusterMap): Reply {
  if (after === before) return { type: "error", kind: MAP_CONFLICT, text: String(usersVersion(before)) };
  return { type: "integer", value: usersVersion(after) };
}
