import { keySlot } from "@sherd/client/protocol";
import {
  groupId,
  index,
  latin1Bytes,
  type ReplicaId,
  replicaId,
  SeededRandom,
  slot,
  utf8Bytes,
} from "../../../base/index.ts";
import { WorkMeter } from "../../../execution/admission/index.ts";
import {
  type CommandSpec,
  commandByName,
  commandByOpcode,
  RETHROW,
  type Reply,
} from "../../../execution/commands/index.ts";
import {
  decodeKeyScanReply,
  EntryEncoder,
  encodeKeyScanRequest,
  initialSystemRows,
  KEY_SCAN,
  type KeyScanReply,
  type KeyScanRequest,
  Opcode,
  ShardStateMachine,
} from "../../../execution/state-machine/index.ts";
import { applyEntry } from "../../../execution/state-machine/testing/apply.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../../raft/index.ts";
import type { Keyspace, Pins } from "../../../storage/store/index.ts";
import { World } from "../../../storage/store/testing/world.ts";
import type { ClusterSnapshotPins } from "../cluster-snapshot-pins.ts";
import { KeyReads } from "../key-reads.ts";
import type { NodeServices, Request } from "../types.ts";

const GROUP = groupId(1);

/** The entries of a shard, which its replicas apply. */
export class ShardLog {
  readonly entries: Entry[] = [];
  logTimeMs = 1_000;

  /** Appends one entry with these commands, such as `set k v`, `swap 0 1` or `flush`. */
  add(...lines: string[]): void {
    const encoder = new EntryEncoder();
    for (const line of lines) {
      const [name = "", ...texts] = line.split(" ");
      const args = texts.map((word) => utf8Bytes(word));
      if (name === "flush") encoder.add(Opcode.clearKeys, slot(0), undefined, []);
      else if (name === "swap") encoder.add(Opcode.swap, slot(0), undefined, [Uint8Array.from(texts, Number)]);
      else {
        const spec = commandByName(latin1Bytes(name)) as CommandSpec;
        encoder.add(spec.opcode, slot(keySlot(args[0] as Uint8Array)), undefined, args);
      }
    }
    this.entries.push({
      index: index(BOOTSTRAP.index + 1 + this.entries.length),
      term: BOOTSTRAP.term,
      kind: EntryKind.normal,
      data: encoder.finish(this.logTimeMs),
    });
  }
}

/** One replica's state on a store that can crash, without Raft: its entries come from a `ShardLog`. */
export class ShardReplica {
  /** These tests read no pinned snapshot. */
  declare readonly clusterSnapshots: ClusterSnapshotPins;
  world: World;
  stateMachine: ShardStateMachine;
  keyspace: Keyspace;
  reads: KeyReads;
  clockMs = 0;
  readonly #id: ReplicaId;
  readonly #random: SeededRandom;

  constructor(id = 1, world: World = new World()) {
    this.#id = replicaId(id);
    this.#random = new SeededRandom(id);
    this.world = world;
    const store = world.open();
    const system = initialSystemRows([this.#id]);
    this.keyspace =
      store.keyspaces[0] ?? world.get<Keyspace>((done) => store.createKeyspace(GROUP, this.#id, system, done));
    this.stateMachine = new ShardStateMachine(world.env, this.keyspace, commandByOpcode);
    this.keyspace.setOwner({
      hasRows: true,
      isOnlyCopy: false,
      onFreeze: () => this.stateMachine.saveSystemRows(),
      onDurable: () => undefined,
      onFlushedToTables: () => undefined,
      onCorruption: (error) => {
        throw error;
      },
    });
    this.reads = this.#makeReads();
  }

  #makeReads(): KeyReads {
    const env = { ...this.world.env, random32: () => this.#random.u32() };
    return new KeyReads(
      { env, store: this.world.store, exceptions: RETHROW, meter: new WorkMeter() } as unknown as NodeServices,
      this,
    );
  }

  /** Applies up to `entriesMax` further entries, and fetches rows as a replica does. */
  apply(log: ShardLog, entriesMax: number = Number.POSITIVE_INFINITY): void {
    let left = entriesMax;
    for (const entry of log.entries) {
      if (entry.index <= this.stateMachine.applied.index || left <= 0) continue;
      left -= 1;
      applyEntry(this.stateMachine, this.keyspace, entry, undefined, (rows) =>
        this.world.get<Pins>((done) => this.keyspace.fetch(rows, done)),
      );
    }
  }

  /** Simulates a power loss. The next `apply` replays the entries that were not flushed. */
  crash(): ShardReplica {
    return new ShardReplica(this.#id, this.world.crash());
  }

  read(spec: CommandSpec, at: number, args: readonly Uint8Array[] = []): { reply: Reply; awaitsLogTime: boolean } {
    const request = { spec, slot: slot(at) } as Request;
    return this.world.get((done) =>
      this.reads.read(request, args, this.clockMs, (reply, awaitsLogTime) => done({ reply, awaitsLogTime })),
    );
  }

  page(at: number, request: Partial<KeyScanRequest> = {}): KeyScanReply & { readonly texts: string[] } {
    const whole: KeyScanRequest = { cursorId: 0, toSlot: slot(16383), keysMax: 10, pattern: undefined, ...request };
    const page = decodeKeyScanReply(this.read(KEY_SCAN, at, encodeKeyScanRequest(whole)).reply);
    if (page === undefined) throw new Error("no page of keys");
    return { ...page, texts: page.keys.map((key) => Buffer.from(key).toString("latin1")) };
  }

  /** Scans all keys, in steps of `keysMax`. */
  keys(keysMax = 1_000): string[] {
    const found: string[] = [];
    for (let at = { slot: slot(0), cursorId: 0 }; ; ) {
      const page = this.page(at.slot, { cursorId: at.cursorId, keysMax });
      found.push(...page.texts);
      if (page.next === undefined) return found;
      at = page.next;
    }
  }
}
