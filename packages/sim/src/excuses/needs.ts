import { type Cause, type CauseKind, type FaultRecord, failsItsPlace, type Period } from "../evidence/index.ts";
import type { Circumstances } from "./incident.ts";

/** Each place at which evidence can be required, in the words of a violation. */
const PLACES = {
  quorum: "at the client's node, the leader or so many voters that no quorum worked",
  group: "at the client's node or a voter of the group",
  node: "at the client's node",
  leader: "at the group's leader",
  leaders: "on a link between the leaders of two of the groups",
  proxy: "at the proxy, its links or its node",
  key: "for the key",
  anywhere: "anywhere",
} as const;

/** A cause that must be in the record. */
export interface Need {
  /** A failure is any cause that makes its place count as failed. */
  readonly kinds: "failure" | readonly [CauseKind, ...CauseKind[]];
  readonly at: keyof typeof PLACES;
  /** A cause may have ended this long before the request was sent. */
  readonly withinMs: number;
}

export function describeNeed({ kinds, at, withinMs }: Need): string {
  const what = kinds === "failure" ? "a failure" : kinds.map((kind) => `"${kind}"`).join(" or ");
  const when = withinMs === 0 ? "meanwhile" : Number.isFinite(withinMs) ? `or ${withinMs} ms before` : "or before";
  return `${what} ${PLACES[at]}, ${withinMs === 0 ? "" : "meanwhile "}${when}`;
}

/** Returns a cause that meets the need, if the record has one. */
export function evidenceFor(need: Need, circumstances: Circumstances, record: FaultRecord): Cause | undefined {
  const period = { fromMs: circumstances.fromMs - need.withinMs, untilMs: circumstances.untilMs };
  const { kinds } = need;
  return causesAt(need.at, { ...circumstances, ...period }, record).find(({ kind }) =>
    kinds === "failure" ? failsItsPlace(kind) : kinds.includes(kind),
  );
}

function causesAt(at: Need["at"], circumstances: Circumstances, record: FaultRecord): readonly Cause[] {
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

const leadersOf = (group: number | undefined, causes: readonly Cause[]): Cause[] =>
  causes.filter(({ kind, place }) => kind === "leading" && (group === undefined || place.group === group));

const overlap = (left: Period, right: Period): boolean => left.fromMs <= right.untilMs && right.fromMs <= left.untilMs;

const isAtLeader = (cause: Cause, leader: Cause): boolean =>
  cause.place.host === leader.place.host &&
  (cause.place.group ?? leader.place.group) === leader.place.group &&
  overlap(cause, leader);

/**
 * Returns what has kept a leader from its quorum or from the client's node. If the record knows no leader, any voter may
 * have been one.
 */
function leadersFailures(
  service: Period & { readonly group: number | undefined; readonly host: string | undefined },
  record: FaultRecord,
): readonly Cause[] {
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
