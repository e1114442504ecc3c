/**
 * A host, a group, a replica (both), the link from `host` to `to`, a key, or a range of slots. With no field, it is the
 * whole cluster.
 */
export interface Place {
  readonly host?: string;
  readonly to?: string;
  readonly group?: number;
  readonly key?: string;
  readonly slots?: { readonly from: number; readonly to: number };
}

export function describePlace({ host, to, group, key, slots }: Place): string {
  if (key !== undefined) return `key ${key}`;
  if (slots !== undefined) return `slots ${slots.from}-${slots.to}`;
  if (to !== undefined) return `${host} to ${to}`;
  if (group === undefined) return host ?? "everywhere";
  return host === undefined ? `group ${group}` : `group ${group} on ${host}`;
}

/** Whether the place lies within the group and the hosts. Undefined stands for all of them. */
export const concerns = (place: Place, group: number | undefined, hosts?: ReadonlySet<string>): boolean =>
  (group === undefined || place.group === undefined || place.group === group) &&
  [place.host, place.to].every((host) => host === undefined || hosts?.has(host) !== false);
