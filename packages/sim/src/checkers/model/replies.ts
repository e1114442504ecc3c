/** An error reply. The model predicts its kind (the first word), not its text. */
export class Failure extends Error {
  override readonly name = "Failure";
  readonly kind: string;

  constructor(kind: string, text = "") {
    super(text);
    this.kind = kind;
  }

  /** The whole text, as a client sees it. */
  get error(): string {
    return `${this.kind} ${this.message}`;
  }
}

/** A flat array whose groups (members, or fields with their values) may come in any order. */
export class Unordered {
  readonly groups: readonly (readonly string[])[];

  constructor(groups: Iterable<readonly string[]>) {
    this.groups = [...groups];
  }
}

/** A RESP2 reply. Status replies and bulk strings are both strings. */
export type Seen = string | number | null | Failure | readonly Seen[];
export type Expected = string | number | null | Failure | Unordered | readonly Expected[];

const isArray = <Item>(reply: unknown): reply is readonly Item[] => Array.isArray(reply);

export function matches(expected: Expected, seen: Seen): boolean {
  if (expected instanceof Failure) return seen instanceof Failure && seen.kind === expected.kind;
  if (expected instanceof Unordered) return isArray<Seen>(seen) && hasGroups(seen, expected);
  if (!isArray<Expected>(expected)) return expected === seen;
  if (!isArray<Seen>(seen) || seen.length !== expected.length) return false;
  return expected.every((item, at) => matches(item, seen[at] as Seen));
}

function hasGroups(seen: readonly Seen[], { groups }: Unordered): boolean {
  const width = groups[0]?.length ?? 1;
  if (seen.length !== groups.length * width) return false;
  const missing = new Map<Seen | undefined, readonly string[]>(groups.map((group) => [group[0], group]));
  for (let at = 0; at < seen.length; at += width) {
    const group = missing.get(seen[at]);
    if (group === undefined || !matches(group, seen.slice(at, at + width))) return false;
    missing.delete(seen[at]);
  }
  return true;
}

/** For reports: padding is written as its length. */
export function showReply(reply: Expected): string {
  if (reply instanceof Failure) return `-${reply.kind} ${reply.message}`.trim();
  if (reply instanceof Unordered) return `in any order ${showReply(reply.groups)}`;
  if (isArray<Expected>(reply)) return `[${reply.map(showReply).join(" ")}]`;
  return String(reply).replaceAll(/_{5,}/g, (padding) => `<${padding.length}>`);
}
