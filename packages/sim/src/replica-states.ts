import { crc32 } from "sherd/core/base";
import type { Keyspace, SnapshotReader } from "sherd/core/storage/store";
import { compareStates, type ReplicaState } from "./checkers/index.ts";
import type { SimHost } from "./node/index.ts";

/** Runs the world until `isRead` returns true. */
type Wait = (what: string, isRead: () => boolean) => void;

/** Reads all replicas of the hosts, and checks that those at the same index have the same rows. */
export function compareReplicas(hosts: readonly SimHost[], wait: Wait): void {
  const states: ReplicaState[] = [];
  for (const host of hosts) {
    for (const keyspace of host.store?.keyspaces ?? []) {
      // Time passes while a replica is read, so the next replica may have been removed meanwhile.
      if (host.store?.keyspaces.includes(keyspace) === true) states.push(stateOf(host, keyspace, wait));
    }
  }
  compareStates(states);
}

/** Computes a checksum of the replica's snapshot, which contains all rows, sessions and counts. */
function stateOf(host: SimHost, keyspace: Keyspace, wait: Wait): ReplicaState {
  let state: ReplicaState | undefined;
  let digest = 0;
  const read = (reader: SnapshotReader): void =>
    reader.next((chunk) => {
      if (chunk !== undefined) {
        digest = crc32(chunk, digest);
        read(reader);
        return;
      }
      reader.close();
      state = { node: host.name, group: keyspace.group, applied: reader.applied, digest };
    });
  host.process?.run(() => host.store?.openSnapshot(keyspace, read));
  wait(`the rows of group ${keyspace.group}`, () => state !== undefined);
  return state as unknown as ReplicaState;
}
