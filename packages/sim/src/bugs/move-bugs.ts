import { type CoverageProbe, concatBytes, META_GROUP, withMultiSlotFlag } from "sherd/core/base";
import {
  Opcode,
  PageGarbage,
  RowContext,
  SessionFeature,
  SlotMoveFeature,
  SlotOwnership,
} from "sherd/core/execution/state-machine";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import { SlotExport } from "sherd/core/replication/replica";
import { withoutHistory } from "../network/index.ts";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import { nodeInfo } from "../plan.ts";
import { PROBE_PREFIX } from "../run.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** In the row of a client's session, the number of replies follows a format byte and four u64. */
const REPLIES_AT = 33;
/** Each reply has a u64 sequence number and a u32 length. */
const REPLY_HEADER_BYTES = 12;

function withoutReplies(row: Uint8Array): Uint8Array {
  const view = new DataView(row.buffer, row.byteOffset, row.length);
  let end = REPLIES_AT + 4;
  for (let left = view.getUint32(REPLIES_AT, true); left > 0; left -= 1) {
    end += REPLY_HEADER_BYTES + view.getUint32(end + REPLY_HEADER_BYTES - 4, true);
  }
  return concatBytes([row.subarray(0, REPLIES_AT), new Uint8Array(4), row.subarray(end)]);
}

const currentMapAsked: Sabotage = {
  node(node) {
    const { map } = node.components;
    map.firstShardOf = (slot) => map.shardOf(slot);
    return node;
  },
};

const LATE_NODE = nodeInfo(3).id;
const HANDED_OVER: CoverageProbe = "move: slots handed over";
/** The source and the destination report a handover on both other nodes. */
const REPORTS_PER_HANDOVER = 4;
const LATE_MS_MAX = 20_000;

/** One node gets only the meta group's log until the first move, so that it applies earlier entries with a later map. */
function shardsBehindMap(): Sabotage {
  return {
    links: (links, { world }) =>
      replaceMethods(links, {
        send(to, bytes) {
          const hasMoved = world.coverage.of(PROBE_PREFIX + HANDED_OVER) >= REPORTS_PER_HANDOVER;
          const isLate = to === LATE_NODE && !hasMoved && world.nowMs < LATE_MS_MAX;
          const message = isLate ? decodeMessage(withoutHistory(bytes)) : undefined;
          if (message?.tag !== MessageTag.raft || message.group === META_GROUP) links.send(to, bytes);
        },
      }),
  };
}

/** A shard opens a client's session although the handover of its slot has already copied the sessions. */
export const sessionOpenedAtOldOwner: Sabotage = patched(SessionFeature, ({ before }) => ({
  before(command) {
    if (command.opcode === Opcode.sessionOpen) Object.assign(command, { slot: withMultiSlotFlag(command.slot) });
    return before.call(this, command);
  },
}));

/** Without fuzzing clients, a run has more moves. */
const MOVES = { profile: "moves", commandNames: [], startsNew: true } as const;

export const moveBugs: readonly Bug[] = [
  {
    name: "move-misses-change",
    what: "an export does not track the rows that change after it has copied them",
    make: () => patched(SlotExport, () => ({ changed() {} })),
    ...MOVES,
    breaks: { assertion: "every referenced page exists" },
  },
  {
    name: "move-misses-page",
    what: "an export tracks the changes of keys, but not those of pages",
    make: () =>
      patched(SlotExport, ({ changed }) => ({
        changed(slot, name, isPage) {
          if (!isPage) changed.call(this, slot, name, isPage);
        },
      })),
    ...MOVES,
    breaks: "every write to a moving slot takes effect once",
  },
  {
    name: "move-leaves-garbage",
    what: "the source keeps the garbage collection items of slots that it has given away, although a cleanup deletes their pages",
    make: () => patched(PageGarbage, () => ({ emptyItem() {} })),
    ...MOVES,
    breaks: { assertion: "every referenced page exists" },
  },
  {
    name: "move-forgets-replies",
    what: "clients' sessions move without their replies, so a retry takes effect again at the new owner",
    make: () =>
      patched(SlotMoveFeature, ({ handOver }) => ({
        handOver({ acquisition, ...changes }) {
          const sessions = acquisition?.sessions.map(withoutReplies) ?? [];
          handOver.call(this, { ...changes, ...(acquisition && { acquisition: { ...acquisition, sessions } }) });
        },
      })),
    ...MOVES,
    breaks: "each command of a session takes effect once",
  },
  {
    name: "move-asks-current-map",
    what: "a replica takes its first slots from the current map, also when it replays entries from before a move",
    make: () => currentMapAsked,
    timing: shardsBehindMap,
    ...MOVES,
    breaks: "replicas apply entries identically",
  },
  {
    name: "import-survives-flush",
    what: "FLUSHDB or SWAPDB at the destination does not end an import, so the handover succeeds without some rows",
    make: () => patched(SlotOwnership, () => ({ cancelImport() {} })),
    ...MOVES,
    breaks: "the applied index is atomic with its data",
  },
  {
    name: "move-reorders-pipeline",
    what: "a connection sends to a slot's new owner while the former owner has yet to escalate its earlier writes",
    make: () => ({ node: (node) => replaceMethods(node, { ownerChanges: 0 }) }),
    ...MOVES,
    breaks: "every write to a moving slot takes effect once",
  },
  {
    name: "shard-trusts-sender",
    what: "a shard serves the slots that it has given away to nodes whose map is outdated",
    make: () => patched(SlotOwnership, () => ({ excludes: () => false })),
    ...MOVES,
    breaks: "exactly one shard serves each slot",
  },
  {
    name: "watch-uses-shard-epoch",
    what: "WATCH remembers one epoch for the shard, so the move of any slot aborts all transactions",
    make: () =>
      patched(RowContext, () => ({
        versionOffsetOf() {
          const { ownership } = this.pages;
          return ownership?.hasTakenPartInMove === true ? (ownership.report.version % 8) * 2 ** 49 : 0;
        },
      })),
    ...MOVES,
    breaks: "EXEC aborts only if a watched key may have changed",
  },
];
