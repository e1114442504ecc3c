import type { Keyspace, SnapshotReader } from "sherd/core/storage/store";
import { compareStates, type ReplicaState, SnapshotRows } from "./checkers/index.ts";
import type { SimHost } from "./node/index.ts";

/** Runs the world until `isRead` returns true. */
type Wait = (what: string, isRead: () => boolean) => void;

/** Reads all replicas of the hosts, and checks that those at the same index have the same rows. */
export function compareReplicas(hosts: readonly SimHost[], wait: Wait): void {
  const states: ReplicaState[] = [];
  for (const host of hosts) {
    for (const keyspace of host.store?.keyspaces ?? []) {
      const state = stateOf(host, keyspace, wait);
      if (state !== undefined) states.push(state);
    }
  }
  compareStates(states);
}

/** Computes a checksum of the replica's snapshot, which contains all rows, sessions and counts, and checks its size. */
function stateOf(host: SimHost, keyspace: Keyspace, wait: Wait): ReplicaState | undefined {
  // Time passes during these reads. A keyspace that is removed or replaced by a snapshot gets no more callbacks.
  const isDropped = (): boolean => host.store?.keyspaces.includes(keyspace) === false;
  if (host.store === undefined || isDropped()) return undefined;
  let state: ReplicaState | undefined;
  let bytesInMemory: number | undefined;
  const rows = new SnapshotRows();
  const read = (reader: SnapshotReader): void =>
    reader.next((chunk) => {
      if (chunk !== undefined) {
        rows.add(chunk);
        read(reader);
        return;
      }
      reader.close();
      state = { node: host.name, group: keyspace.group, applied: reader.applied, digest: rows.digest() };
    });
  const onOpen = (reader: SnapshotReader): void => {
    const { size, appliedIndex } = keyspace;
    if (size.measure().isCounted && size.pendingRows === 0 && appliedIndex === reader.applied)
      bytesInMemory = size.bytes;
    read(reader);
  };
  host.process?.run(() => host.store?.openSnapshot(keyspace, onOpen));
  wait(`the rows of group ${keyspace.group}`, () => state !== undefined || isDropped());
  if (state !== undefined) rows.checkSizes(`group ${keyspace.group} on ${host.name}`, bytesInMemory);
  return state;
}
