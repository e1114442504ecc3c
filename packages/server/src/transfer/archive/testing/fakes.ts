import { setImmediate as nextTurn } from "node:timers/promises";
import { isSuspect, originOf, TIME_WITHDRAWN } from "../../../core/archive/index.ts";
import { FakeLogs } from "../../../core/archive/testing/fake-logs.ts";
import { type GroupId, type Index, index, SherdError, term } from "../../../core/base/index.ts";
import { membersOf } from "../../../core/replication/cluster/index.ts";
import type { ObjectStore } from "../../objects/index.ts";
import type { ArchivedCluster } from "../types.ts";

/** A test makes a call fail by throwing from this. */
export type Hook = (call: string) => void;

/** The hook runs before each call, and also after each change has taken effect. */
export function memoryStore(objects: Map<string, Uint8Array>, hook?: Hook): ObjectStore {
  const step = (call: string): Promise<void> => nextTurn().then(() => hook?.(call));
  const below = (folder: string): string[] => [...objects.keys()].filter((name) => name.startsWith(folder)).sort();
  return {
    locationOf: (name = "") => name,
    get: (name, bytesMax) => step("get").then(() => objects.get(name)?.subarray(0, bytesMax)),
    async *read(name) {
      const bytes = objects.get(name);
      if (bytes === undefined) throw new SherdError("SHERD_OBJECT_MISSING", `${name} does not exist.`);
      for (let at = 0; at < bytes.length; at += 7) yield bytes.subarray(at, at + 7);
    },
    async put(name, content) {
      await step(`put ${name}`);
      const pieces: Uint8Array[] = [];
      for await (const piece of content instanceof Uint8Array ? [content] : content) pieces.push(piece);
      objects.set(name, Buffer.concat(pieces));
      await step(`changed ${name}`);
    },
    async create(name, content) {
      await step("create");
      const found = objects.get(name) ?? content;
      objects.set(name, found);
      await step(`changed ${name}`);
      return Buffer.compare(found, content) === 0;
    },
    checkWrites: () => step("checkWrites"),
    async *list(folder) {
      await step("list");
      for (const name of below(folder))
        if (!name.includes("/", folder.length)) yield { name, bytes: objects.get(name)?.length ?? 0, modifiedMs: 0 };
    },
    async folders(folder) {
      await step("folders");
      return [...new Set(below(folder).map((name) => name.slice(0, name.indexOf("/", folder.length) + 1)))].filter(
        Boolean,
      );
    },
    async remove(names) {
      for (const name of names) {
        await step("remove");
        objects.delete(name);
        await step(`changed ${name}`);
      }
    },
    close() {},
  };
}

/** Each call takes one millisecond of the cluster's time. The rows of a group are the index of its last entry. */
export class FakeCluster extends FakeLogs {
  isBusy = true;
  droppedBelow = 0;
  bytesRead = 0;
  renewals = 0;
  readonly waiting: Set<unknown> = new Set();
  keepFrom: ReadonlyMap<GroupId, Index> = new Map();
  restorableToMs = 0;

  connect(hook?: Hook): ArchivedCluster {
    const step = async (call: string): Promise<void> => {
      await nextTurn();
      hook?.(call);
      this.nowMs += 1;
      if (this.isBusy && call === "map") this.append(1 + (this.written.length % 2));
    };
    return {
      seed: "127.0.0.1:6379",
      recall() {},
      map: () => step("map").then(() => this.map),
      readLog: async (group, from) => {
        await step("readLog");
        if (from > 0 && from < this.droppedBelow && group === 1) return "dropped";
        const read = this.read(group, from);
        for (const { data } of read.entries) this.bytesRead += data.length;
        return read;
      },
      openRows: async (group) => {
        await step("openRows");
        const last = index(this.entriesOf(group).length + 1);
        async function* chunks(): AsyncGenerator<Uint8Array> {
          yield Buffer.from("rows ");
          await step("chunk");
          yield Buffer.from(String(last));
        }
        const source = membersOf(this.map, group).find(({ node }) => !isSuspect(this.map, group, node));
        const origin = originOf(this.map, group, source?.node);
        return { group, index: last, term: term(1), origin, chunks, close: async () => {} };
      },
      renewLease: async (keepFrom, restorableToMs = 0) => {
        this.renewals += 1;
        this.keepFrom = keepFrom;
        this.restorableToMs = restorableToMs === TIME_WITHDRAWN ? 0 : Math.max(this.restorableToMs, restorableToMs);
      },
      setWaiting: async (isWaiting) => {
        if (isWaiting) this.waiting.add(step);
        else this.waiting.delete(step);
      },
      close() {},
    };
  }
}
