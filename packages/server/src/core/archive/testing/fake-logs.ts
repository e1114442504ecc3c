import { clusterId, type GroupId, groupId, index, SLOT_COUNT, slot, term } from "../../base/index.ts";
import { EntryEncoder } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { type ClusterMap, emptyMap, type ShardInfo } from "../../replication/cluster/index.ts";
import type { LogRead } from "../types.ts";

export const shard = (group: number, ...slots: ShardInfo["slots"]): ShardInfo => ({
  group: groupId(group),
  slots,
  replicas: [],
  epoch: 1,
});

/** The committed logs of a cluster that begins with two shards. Its time moves only when a test moves it. */
export class FakeLogs {
  nowMs = 1_000_000;
  entriesPerRead = 2;
  map: ClusterMap = {
    ...emptyMap(clusterId("a".repeat(40))),
    shards: [shard(1, { from: 0, to: 99 }), shard(2, { from: 100, to: SLOT_COUNT - 1 })],
  };
  readonly written: { readonly group: number; readonly timeMs: number; readonly entry: Entry }[] = [];

  entriesOf(group: number): Entry[] {
    return this.written.filter((one) => one.group === group).map(({ entry }) => entry);
  }

  append(group: number, command: { timeMs?: number; opcode?: number; bytes?: number } = {}): void {
    const { timeMs = this.nowMs, opcode = 1, bytes = 1 } = command;
    const encoder = new EntryEncoder();
    encoder.add(opcode, slot(0), undefined, [new Uint8Array(bytes)]);
    const entry = {
      index: index(this.entriesOf(group).length + 2),
      term: term(1),
      kind: EntryKind.normal,
      data: encoder.finish(timeMs),
    };
    this.written.push({ group, timeMs, entry });
  }

  read(group: GroupId, from: number): LogRead {
    const all = this.entriesOf(group);
    const entries = from === 0 ? [] : all.slice(from - 2, from - 2 + this.entriesPerRead);
    return { previousTerm: term(1), entries, confirmedIndex: index(all.length + 1), confirmedMs: this.nowMs };
  }
}
