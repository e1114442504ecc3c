import { beforeEach, describe, expect, test } from "vitest";
import { groupId, latin1, type Slot, slot } from "../../../base/index.ts";
import type { Expiry, ExpiryKind, FetchPriority, Keyspace, Pins, RowToFetch } from "../../../storage/store/index.ts";
import { AdmissionControl, FOREGROUND_REQUESTS_MIN } from "../../admission/index.ts";
import type { InternalRequest, JobServices } from "../feature.ts";
import { encodeFieldsMax } from "../internal-commands.ts";
import type { ChangeObserver } from "../notifications/change-observer.ts";
import {
  ActiveExpiry,
  EXPIRY_BATCH_FIELDS,
  EXPIRY_BATCH_KEYS,
  EXPIRY_FULL_SWEEP_MS,
  EXPIRY_LATE_MS,
  EXPIRY_REPORTED_SWEEP_MS,
  EXPIRY_SWEEP_MS,
  EXPIRY_UNREPORTED_MS_MAX,
} from "./active-expiry.ts";

/** A leader whose store answers at once, and whose proposals are answered when the test says so. */
class World {
  leads = true;
  hasCapacity = true;
  get canSubmit(): boolean {
    return this.leads && this.hasCapacity;
  }
  readonly group = groupId(1);
  /** Rows arrive at once, or when the test says so. */
  rowsArrive = true;
  readonly fetches: (() => void)[] = [];
  pinned = 0;
  readonly keyspace = {
    fetch: (needs: readonly RowToFetch[], done: (pins: Pins) => void, urgency: FetchPriority): void => {
      expect(urgency).toBe("background");
      expect(needs.every(({ metadataOnly = false }) => metadataOnly === (this.what === "keys"))).toBe(true);
      const arrive = (): void => {
        this.pinned += 1;
        done({ release: () => (this.pinned -= 1) });
      };
      if (this.rowsArrive) arrive();
      else this.fetches.push(arrive);
    },
  } as Keyspace;
  readonly counts = { expiring: 1, hashesWithTtls: 1 };
  readonly databases = { suspended: 0 };
  readonly missingForFields = (at: Slot, key: Uint8Array, membersMax: number): readonly RowToFetch[] => {
    this.looked.push(`${latin1(key)} ${membersMax}`);
    return this.pages.splice(0, 1).map((page) => ({ slot: at, key: page, isPage: true }));
  };
  readonly looked: string[] = [];
  readonly notifier: { reportsExpiry: boolean; observer: ChangeObserver | undefined } = {
    reportsExpiry: false,
    observer: undefined,
  };
  /** The keys whose rows differ from the index. */
  readonly rows: Map<string, number> = new Map();
  readonly expiryOf = (_what: ExpiryKind, _slot: Slot, key: Uint8Array): number | undefined =>
    this.rows.get(latin1(key));
  flushesAsked = 0;
  /** Pages that are not in memory. Each is discovered only when the previous one has been fetched. */
  readonly pages: string[] = [];
  nowMs = 0;
  clockMs = 1_000_000;
  index: Expiry[] = [];
  readonly asked: (number | Expiry)[] = [];
  readonly proposed: InternalRequest[] = [];
  readonly admission: AdmissionControl;
  readonly expiry: ActiveExpiry;

  readonly what: ExpiryKind;

  constructor(admission?: AdmissionControl, what: ExpiryKind = "keys") {
    this.what = what;
    const env = { monotonicMs: () => this.nowMs, requestIteration: () => {} };
    this.admission = admission ?? new AdmissionControl({ env, store: { memtableBytes: 0, flush: (done) => done() } });
    const findExpired = (
      _: Keyspace,
      _what: ExpiryKind,
      from: number | Expiry,
      untilMs: number,
      keysMax: number,
      done: (expiries: readonly Expiry[]) => void,
    ): void => {
      this.asked.push(from);
      const at = typeof from === "number" ? 0 : this.index.indexOf(from) + 1;
      const due = this.index.slice(at).filter(({ expiresAtMs }) => expiresAtMs <= untilMs);
      done((typeof from === "number" ? due.filter(({ expiresAtMs }) => expiresAtMs >= from) : due).slice(0, keysMax));
    };
    const dependencies = {
      env,
      store: { findExpired, flushExpiredSoon: () => (this.flushesAsked += 1) },
      clock: { timeMs: () => this.clockMs, isFarAhead: () => false },
      activeExpiry: true,
      admission: this.admission,
    };
    this.expiry = new ActiveExpiry(dependencies as unknown as JobServices, this, this, what);
  }

  readonly isStaging = false;

  submitWrite(request: InternalRequest): void {
    this.proposed.push(request);
  }

  add(...expiries: [string, number][]): void {
    for (const [key, expiresAtMs] of expiries) this.index.push({ key, slot: slot(1), expiresAtMs });
    this.index.sort((left, right) => left.expiresAtMs - right.expiresAtMs);
  }

  tick(ms: number): string[] {
    this.nowMs += ms;
    this.expiry.tick(this.nowMs);
    return this.proposed.map(({ args }) => latin1(args[0] as Uint8Array));
  }

  applied(): void {
    const requests = this.proposed.splice(0);
    const keys = new Set(requests.map(({ args }) => latin1(args[0] as Uint8Array)));
    this.index = this.index.filter(({ key }) => !keys.has(key));
    for (const request of requests) request.complete({ type: "simple", text: "OK" });
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});

test("a leader deletes the keys that have expired by its clock, and no others", () => {
  world.add(["gone", 999_000], ["now", 1_000_000], ["later", 1_000_001]);
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["gone", "now"]);
  world.applied();
  world.clockMs += 1;
  expect(world.tick(EXPIRY_SWEEP_MS - 1)).toEqual([]);
  expect(world.tick(1)).toEqual(["later"]);
});

test("the store is not scanned if no key has a TTL", () => {
  world.counts.expiring = 0;
  world.tick(EXPIRY_SWEEP_MS);
  expect(world.asked).toEqual([]);
});

test("a follower removes nothing", () => {
  world.add(["gone", 1]);
  world.leads = false;
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual([]);
  expect(world.asked).toEqual([]);
});

test("many keys that expire together are deleted in batches, one batch at a time", () => {
  world.add(...Array.from({ length: 2 * EXPIRY_BATCH_KEYS + 1 }, (_, n): [string, number] => [`k${n}`, 1]));
  const sizes: number[] = [];
  for (let batch = 0; batch < 3; batch += 1) {
    sizes.push(world.tick(EXPIRY_SWEEP_MS).length);
    expect(world.tick(1_000)).toHaveLength(sizes[batch] as number);
    world.applied();
  }
  expect(sizes).toEqual([EXPIRY_BATCH_KEYS, EXPIRY_BATCH_KEYS, 1]);
});

test("a sweep starts at the flushed log time of the previous sweep, and occasionally at time 0", () => {
  world.expiry.flushed(500);
  world.tick(EXPIRY_SWEEP_MS);
  world.expiry.flushed(600);
  world.tick(EXPIRY_SWEEP_MS);
  world.tick(EXPIRY_SWEEP_MS);
  expect(world.asked).toEqual([0, 500, 600]);
  world.tick(EXPIRY_FULL_SWEEP_MS);
  expect(world.asked.at(-1)).toBe(0);
});

test("a key that could not be deleted is found again", () => {
  world.expiry.flushed(500);
  world.add(["lost", 1], ["refused", 2]);
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["lost", "refused"]);
  world.proposed.splice(0, 1)[0]?.complete({ type: "error", kind: "INDETERMINATE", text: "" });
  world.proposed.splice(0, 1)[0]?.returnToSender?.();
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["lost", "refused"]);
});

test("a re-elected leader starts over, and ignores the results of its earlier scans", () => {
  world.expiry.flushed(500);
  world.add(["gone", 1]);
  world.tick(EXPIRY_SWEEP_MS);
  const before = world.proposed.splice(0);
  world.expiry.leadershipLost();
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["gone"]);
  for (const request of before) request.returnToSender?.();
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["gone"]);
  expect(world.asked).toEqual([0, 0]);
});

test("rows are in memory before their removal is proposed, and stay there until it is applied", () => {
  world.rowsArrive = false;
  world.add(["a", 1], ["b", 2]);
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual([]);
  world.fetches.pop()?.();
  expect(world.tick(0)).toEqual(["a", "b"]);
  expect(world.pinned).toBe(1);
  world.applied();
  expect(world.pinned).toBe(0);
});

test("rows that arrive after the leadership is lost are unpinned", () => {
  world.rowsArrive = false;
  world.add(["a", 1]);
  world.tick(EXPIRY_SWEEP_MS);
  world.expiry.leadershipLost();
  world.fetches.pop()?.();
  expect([world.tick(0), world.pinned]).toEqual([[], 0]);
});

test("a former leader's proposal keeps its rows pinned until it is answered", () => {
  world.add(["a", 1]);
  world.tick(EXPIRY_SWEEP_MS);
  world.expiry.leadershipLost();
  expect(world.pinned).toBe(1);
  world.applied();
  expect(world.pinned).toBe(0);
});

test("expired fields are deleted in batches, with their pages in memory, until none is left", () => {
  const members = new World(undefined, "fields");
  members.add(["a", 1], ["b", 2], ["c", 3]);
  members.pages.push("leaf");
  expect(members.tick(EXPIRY_SWEEP_MS)).toEqual(["a", "b", "c"]);
  expect(members.pinned).toBe(2);
  expect(new Set(members.looked)).toEqual(new Set(["a 333", "b 333", "c 333"]));
  const [a, b, c] = members.proposed.splice(0) as [InternalRequest, InternalRequest, InternalRequest];
  expect(a.args[1]).toEqual(encodeFieldsMax(333));
  a.complete({ type: "integer", value: 0 });
  b.complete({ type: "integer", value: 1 });
  c.complete({ type: "integer", value: 0 });
  expect(members.pinned).toBe(0);
  expect(members.tick(0)).toEqual(["b"]);
  expect(members.proposed[0]?.args[1]).toEqual(encodeFieldsMax(EXPIRY_BATCH_FIELDS));
});

describe("a batch passes admission control like any expensive write", () => {
  /** Another shard of the same node. */
  let other: World;
  beforeEach(() => {
    other = new World(world.admission);
    world.add(["a", world.clockMs]);
    other.add(["b", other.clockMs]);
    expect([world.tick(EXPIRY_SWEEP_MS), other.tick(EXPIRY_SWEEP_MS)]).toEqual([["a"], []]);
  });

  const pass = (): string[] => {
    world.admission.runIteration();
    return other.tick(0);
  };

  test("shards are swept one at a time, with pauses under foreground load", () => {
    expect(pass()).toEqual([]);
    world.admission.foregroundLoad.reads = FOREGROUND_REQUESTS_MIN;
    world.admission.foregroundLoad.tick(world.nowMs);
    world.applied();
    expect(pass()).toEqual([]);
    world.nowMs += 26;
    expect(pass()).toEqual(["b"]);
    expect(other.pinned).toBe(1);
  });

  test("a deposed leader releases its queued batch", () => {
    other.expiry.leadershipLost();
    expect(other.pinned).toBe(0);
    world.applied();
    other.leads = false;
    expect(pass()).toEqual([]);
  });

  test("keys that expired long ago are deleted without pauses, so that the backlog cannot grow", () => {
    const late = new World(world.admission);
    late.add(["c", late.clockMs - EXPIRY_LATE_MS - 1]);
    expect(late.tick(EXPIRY_SWEEP_MS)).toEqual(["c"]);
  });
});

test("keys that are gone or have a new TTL are not proposed, although the index still lists them", () => {
  world.add(["gone", 1], ["renewed", 2], ["expired", 3]);
  world.rows.set("gone", -1).set("renewed", world.clockMs + 1);
  expect(world.tick(EXPIRY_SWEEP_MS)).toEqual(["expired"]);
  world.applied();
  expect([world.tick(EXPIRY_SWEEP_MS), world.pinned]).toEqual([[], 0]);
});

test("while clients wait to hear of expired keys, sweeps are frequent, and go back only after a flush", () => {
  world.notifier.reportsExpiry = true;
  world.expiry.flushed(500);
  for (let sweep = 0; sweep < 2; sweep += 1) world.tick(EXPIRY_REPORTED_SWEEP_MS);
  world.add(["flushed late", 600]);
  world.expiry.flushed(700);
  expect(world.tick(EXPIRY_REPORTED_SWEEP_MS)).toEqual(["flushed late"]);
  expect([world.asked, world.flushesAsked]).toEqual([[0, world.clockMs, 500], 3]);
});

test.each(["keys", "fields"] as const)("client caches are invalidated while expired %s wait for too long", (what) => {
  const late = new World(undefined, what);
  let flushes = 0;
  late.notifier.observer = { changed: () => {}, allChanged: () => (flushes += 1) };
  const flushesAfter = (ms: number): number => {
    late.clockMs += ms;
    late.tick(ms);
    return flushes;
  };
  late.add(["waiting", late.clockMs]);
  expect([0, EXPIRY_UNREPORTED_MS_MAX, 1, 1, EXPIRY_UNREPORTED_MS_MAX].map(flushesAfter)).toEqual([0, 0, 1, 1, 2]);
  late.applied();
  expect(flushesAfter(2 * EXPIRY_UNREPORTED_MS_MAX)).toBe(2);
});

test("client-side caches are not invalidated after a full batch has deleted the last keys with a TTL", () => {
  let invalidations = 0;
  world.notifier.observer = { allChanged: () => void (invalidations += 1) } as ChangeObserver;
  for (let n = 0; n < EXPIRY_BATCH_KEYS; n += 1) world.add([`k${n}`, world.clockMs]);
  expect(world.tick(0)).toHaveLength(EXPIRY_BATCH_KEYS);
  world.applied();
  world.counts.expiring = 0;
  world.clockMs += 2 * EXPIRY_UNREPORTED_MS_MAX;
  world.tick(2 * EXPIRY_UNREPORTED_MS_MAX);
  expect(invalidations).toBe(0);
});
