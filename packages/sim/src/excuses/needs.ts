import { type Cause, type CauseKind, type FaultRecord, failsItsPlace, type Period } from "../evidence/index.ts";
import type { Circumstances } from "./incident.ts";

/** Each place at which evidence can be required, in the words of a violation. */
const PLACES = {
  quorum: "at the client's node, the leader or so many voters that no quorum worked",
  shards:
    "for every shard, at the client's node, at a leader without a timely successor or at so many voters that no quorum worked",
  publisher: "at the publisher's node, the subscriber's node or a link between them",
  group: "at the client's node or a voter of the group",
  node: "at the client's node",
  leader: "at the group's leader",
  "irreplaceable leader": "at the group's leader, with a fault that kept each other voter from taking over",
  leaders: "on a link between the leaders of two of the groups",
  proxy: "at the proxy, its links or its node",
  forming: "at the quorum or the leader of any group, while the client's node knew no coordinator",
  key: "for the key",
  anywhere: "anywhere",
} as const;

/** A node hears of a new leader within this time. */
const NEW_LEADER_KNOWN_MS = 1_500;
/** A node may decline leaderships for this long after its disk was slow. */
const SLOW_DISK_REMEMBERED_MS = 30_000;
/** These do not fail their place, but a transfer of the leadership does not start or does not arrive. */
const HINDERS_TRANSFER: readonly CauseKind[] = ["lags in applying", "clock wrong", "clock drifting", "message lost"];

/** A cause that must be in the record. */
export interface Need {
  /** A failure is any cause that makes its place count as failed. */
  readonly kinds: "failure" | readonly [CauseKind, ...CauseKind[]];
  readonly at: keyof typeof PLACES;
  /** A cause may have ended this long before the request was sent. */
  readonly withinMs: number;
}

type GroupService = Period & { readonly group: number | undefined; readonly host: string | undefined };

export function describeNeed({ kinds, at, withinMs }: Need): string {
  const what = kinds === "failure" ? "a failure" : kinds.map((kind) => `"${kind}"`).join(" or ");
  const when = withinMs === 0 ? "meanwhile" : Number.isFinite(withinMs) ? `or ${withinMs} ms before` : "or before";
  return `${what} ${PLACES[at]}, ${withinMs === 0 ? "" : "meanwhile "}${when}`;
}

/** Returns a cause that meets the need, if the record has one. */
export function evidenceFor(need: Need, circumstances: Circumstances, record: FaultRecord): Cause | undefined {
  const period = { fromMs: circumstances.fromMs - need.withinMs, untilMs: circumstances.untilMs };
  const { kinds } = need;
  const fits = ({ kind }: Cause): boolean => (kinds === "failure" ? failsItsPlace(kind) : kinds.includes(kind));
  if (need.at !== "shards") return causesAt(need.at, { ...circumstances, ...period }, record).find(fits);
  const { host, groups, shards = groups ?? [undefined] } = circumstances;
  const causes = shards.map((group) => separations({ ...period, group, host }, circumstances, record).find(fits));
  return causes.includes(undefined) ? undefined : causes[0];
}

/**
 * Returns what can have kept the client's node from every leader of a group. The failure of a former leader cannot, if its
 * successor has led since well before the incident.
 */
function separations(service: GroupService, incident: Period, record: FaultRecord): readonly Cause[] {
  const lasting = leadersOf(service.group, record.during(service)).filter(
    ({ fromMs, untilMs }) => fromMs <= incident.fromMs - NEW_LEADER_KNOWN_MS && incident.untilMs <= untilMs,
  );
  const fromMs = Math.max(service.fromMs, ...lasting.map((leader) => leader.fromMs));
  const ofLeaders = leadersFailures({ ...service, fromMs }, record);
  return [...record.causesOfOutage(service), ...ofLeaders];
}

function causesAt(
  at: Exclude<Need["at"], "shards">,
  circumstances: Circumstances,
  record: FaultRecord,
): readonly Cause[] {
  const { fromMs, untilMs, proxy, key, slot = -1 } = circumstances;
  const period = { fromMs, untilMs };
  const all = record.during(period);
  const used = all.filter(({ kind, place }) => kind === "node in use" && place.host === proxy);
  const hosts = used.length > 0 ? used.map(({ place }) => place.to) : [circumstances.host];
  const services = (circumstances.groups ?? [undefined]).flatMap((group) =>
    hosts.map((host) => ({ ...period, group, host })),
  );
  switch (at) {
    case "quorum":
      return services.flatMap((service) => [...record.causesOfOutage(service), ...leadersFailures(service, record)]);
    case "forming":
      return failuresWhileForming(hosts, period, record);
    case "publisher": {
      const ends = [circumstances.publisher, circumstances.host];
      const isEnd = (host: string): boolean => ends.includes(host) || ends.includes(undefined);
      return all.filter(({ place: { host, to } }) => host !== undefined && isEnd(host) && isEnd(to ?? host));
    }
    case "group":
      return services.flatMap((service) => record.causesOf(service));
    case "node":
      return all.filter(
        ({ place: { host, to, group } }) => (to ?? group) === undefined && (host === undefined || hosts.includes(host)),
      );
    case "leader":
      return services.flatMap(({ group }) =>
        leadersOf(group, all).flatMap((leader) => all.filter((cause) => isAtLeader(cause, leader))),
      );
    case "irreplaceable leader":
      return services.flatMap(({ group }) =>
        leadersOf(group, all)
          .filter((leader) => lacksSuccessor(leader, period, record))
          .flatMap((leader) => all.filter((cause) => isAtLeader(cause, leader))),
      );
    case "leaders": {
      const leaders = (circumstances.groups ?? [undefined]).flatMap((group) => leadersOf(group, all));
      return all.filter((cause) => {
        const ledBy = (host: string | undefined): Cause[] =>
          leaders.filter((leader) => leader.place.host === host && overlap(cause, leader));
        return ledBy(cause.place.host).some((one) =>
          ledBy(cause.place.to).some((other) => one.place.group !== other.place.group),
        );
      });
    }
    case "proxy":
      return all.filter(({ place: { host, to, group } }) =>
        to === undefined
          ? host !== undefined && group === undefined && [proxy, ...hosts].includes(host)
          : host === proxy || to === proxy,
      );
    case "key":
      return all.filter(({ place: { slots, ...place } }) =>
        slots === undefined ? place.key === undefined || place.key === key : slots.from <= slot && slot <= slots.to,
      );
    case "anywhere":
      return all;
  }
}

/** Returns what has kept any group from serving while one of the hosts knew no coordinator. */
function failuresWhileForming(hosts: readonly (string | undefined)[], period: Period, record: FaultRecord): Cause[] {
  return record
    .during(period)
    .filter(({ kind, place }) => kind === "cluster forming" && hosts.includes(place.host))
    .flatMap(({ untilMs, place: { host } }) => {
      const service = { ...period, untilMs: Math.min(period.untilMs, untilMs), group: undefined, host };
      return [...record.causesOfOutage(service), ...leadersFailures(service, record)];
    });
}

const leadersOf = (group: number | undefined, causes: readonly Cause[]): Cause[] =>
  causes.filter(({ kind, place }) => kind === "leading" && (group === undefined || place.group === group));

const overlap = (left: Period, right: Period): boolean => left.fromMs <= right.untilMs && right.fromMs <= left.untilMs;

const isAtLeader = (cause: Cause, leader: Cause): boolean =>
  cause.place.host === leader.place.host &&
  (cause.place.group ?? leader.place.group) === leader.place.group &&
  overlap(cause, leader);

/** Whether each other voter had a fault, or the leader had one besides its full disk. */
function lacksSuccessor({ place: { host: leader, group } }: Cause, period: Period, record: FaultRecord): boolean {
  const earlier = record.during({ ...period, fromMs: period.fromMs - SLOW_DISK_REMEMBERED_MS });
  const obstacles = [
    ...record
      .causesOf({ ...period, group })
      .filter(({ kind }) => failsItsPlace(kind) || HINDERS_TRANSFER.includes(kind)),
    ...earlier.filter(({ kind, place }) => (kind === "disk slow" || kind === "disk hung") && place.host !== leader),
  ].filter(({ kind, place }) => (kind !== "disk full" && kind !== "reports a full disk") || place.host !== leader);
  const isHindered = (voter: string): boolean =>
    voter === leader ||
    obstacles.some(({ place: { host, to } }) =>
      to === undefined ? [undefined, leader, voter].includes(host) : host === voter || to === voter,
    );
  return record.votersDuring(group as number, period).some((voters) => voters.flat().every(isHindered));
}

/**
 * Returns what has kept a leader from its quorum or from the client's node. If the record knows no leader, any voter may
 * have been one.
 */
function leadersFailures(service: GroupService, record: FaultRecord): readonly Cause[] {
  const leaders = leadersOf(service.group, record.during(service));
  if (leaders.length === 0) return record.causesOf(service);
  return leaders.flatMap(({ place: { host, group }, fromMs, untilMs }) => {
    const term = { fromMs: Math.max(fromMs, service.fromMs), untilMs: Math.min(untilMs, service.untilMs), group, host };
    const isOnPath = ({ place }: Cause): boolean => {
      if (place.to === undefined) return place.host === host && (place.group ?? group) === group;
      const ends = [place.host, place.to];
      return (
        ends.includes(host) && (service.host === undefined || (service.host !== host && ends.includes(service.host)))
      );
    };
    return [...record.causesOfOutage(term), ...record.during(term).filter(isOnPath)];
  });
}
