import { concerns, type Place } from "./place.ts";

/** The hosts of a group's voters. A joint configuration has two lists, and needs a majority of each. */
export type Voters = readonly (readonly string[])[];

/**
 * Whether a majority of each list of voters has no failed place: not on these hosts, not on their replicas, and not on
 * any link among them and the client's host. One of these replicas must not lag, so that it can lead.
 */
export function hasConnectedQuorum(
  group: number,
  voters: Voters,
  { failed, lagging }: { readonly failed: readonly Place[]; readonly lagging: readonly Place[] },
  client: string | undefined,
): boolean {
  const places = failed.filter((place) => concerns(place, group));
  if (places.some(({ host }) => host === undefined)) return false;
  const hasFailed = (host: string): boolean => places.some((place) => place.host === host && place.to === undefined);
  const keepsUp = (host: string): boolean => !lagging.some((place) => place.host === host && place.group === group);
  const areLinked = (one: string, other: string): boolean =>
    !places.some(({ host, to }) => (host === one && to === other) || (host === other && to === one));
  // The client's node forwards the request if its own replica has failed.
  if (places.some((place) => place.host === client && place.to === undefined && place.group === undefined))
    return false;

  const canComplete = (chosen: readonly string[], candidates: readonly string[]): boolean => {
    const hosts = [...chosen, ...candidates];
    if (voters.some((list) => 2 * list.filter((host) => hosts.includes(host)).length <= list.length)) return false;
    const [next, ...rest] = candidates;
    if (next === undefined) return chosen.some(keepsUp);
    const linked = rest.filter((host) => areLinked(next, host));
    return canComplete([...chosen, next], linked) || canComplete(chosen, rest);
  };
  const isUsable = (host: string): boolean => !hasFailed(host) && (client === undefined || areLinked(client, host));
  return canComplete([], [...new Set(voters.flat())].filter(isUsable));
}
