import { type Env, type EventKind, type EventRecorder, logEvent, type NewEvent } from "../../env/index.ts";

/** The number of events that a node keeps in each list. */
export const EVENTS_PER_LIST_MAX = 200;
/** Many clients log in, so that list is longer. */
const LOGINS_MAX = 1_000;
/** A start skips this many sequence numbers, because others may have read events that a crash has lost here. */
const SEQUENCES_SKIPPED = 100_000;
/** A start also begins no lower than its time in this unit, in case the files of the event log are gone. */
const SEQUENCES_PER_MS = 100;
/** Each list writes at most this many lines per period to the diagnostic log, which a flood would otherwise rotate. */
export const LINES_PER_PERIOD_MAX = 200;
/** Equal events in a row are merged for this long. */
export const PERIOD_MS = 60_000;
/** Merged events keep the ids of this many writes, the latest ones. */
const WRITE_IDS_MAX = 16;
const TEXT_CHARACTERS_MAX = 512;
const FIELD_CHARACTERS_MAX = 256;

/** Nodes of other releases read these, so fields may be added but not renamed. */
export interface LoggedEvent extends Omit<NewEvent, "writeId"> {
  /** The event has happened `count` times, from `firstAtMs` to `atMs` on the host's clock. */
  readonly atMs: number;
  readonly firstAtMs: number;
  readonly count: number;
  /** Orders the events of one node, also within a millisecond. */
  readonly sequence: number;
  /** The sequence number of the event before this one in its list, which reveals a gap. */
  readonly previous?: number | undefined;
  readonly writeIds?: readonly string[] | undefined;
}

interface EventList {
  /** The oldest event comes first. */
  readonly events: LoggedEvent[];
  periodEndMs: number;
  linesLeft: number;
  omittedLines: number;
}

/** Refusals have their own lists, so that a client without permissions cannot push out what was done. */
export const listNameOf = ({ kind, outcome }: NewEvent): string =>
  outcome === "refused" || outcome === "started" ? `${kind}-${outcome}` : kind;

const COMPARED_FIELDS = ["text", "group", "outcome", "error", "user", "address"] as const;

export const isSameEvent = (left: NewEvent, right: NewEvent): boolean =>
  COMPARED_FIELDS.every((field) => left[field] === right[field]);

/** Returns the number of events that this event's list keeps. */
export const capacityOf = ({ kind }: NewEvent): number => (kind === "logins" ? LOGINS_MAX : EVENTS_PER_LIST_MAX);

/** A joiner within emoji or after a letter of a script such as Persian, or the tags of a flag. */
const ORDINARY =
  /(?<=[\p{L}\p{M}])(?<=[\u0600-\u0dff])(?:\u200c|\u200d)|(?<=\p{ExtPict}(?:\ufe0f|\p{EMod})?)\u200d(?=\p{ExtPict})|(?<=\u{1f3f4})[\u{e0061}-\u{e007a}]{5}\u{e007f}/u;
const ORDINARY_OR_HIDDEN = new RegExp(`(${ORDINARY.source})|[\\p{C}\\p{Zl}\\p{Zp}]`, "gu");

/** Truncates the text, and escapes the characters that could control a terminal or hide other text. */
function printable(text: string, charactersMax: number): string {
  const escaped = text
    .slice(0, charactersMax + 1)
    .replace(
      ORDINARY_OR_HIDDEN,
      (character, ordinary: string | undefined) => ordinary ?? `\\u{${character.codePointAt(0)?.toString(16)}}`,
    );
  return escaped.length > charactersMax ? `${escaped.slice(0, charactersMax)}…` : escaped;
}

type LogEnv = Pick<Env, "log" | "wallMs" | "monotonicMs">;
/** `events` is the list itself, which later events change. */
type OnChange = (listName: string, events: readonly LoggedEvent[]) => void;

/** The events of one node, in one bounded list for each kind. */
export class EventLog implements EventRecorder {
  /** It is called after each change of a list. */
  onRecorded: (() => void) | undefined;
  readonly #env: LogEnv;
  readonly #onChange: OnChange;
  readonly #lists: Map<string, EventList> = new Map();
  #lastSequence: number;

  constructor(env: LogEnv, saved: readonly LoggedEvent[], onChange: OnChange) {
    this.#env = env;
    this.#onChange = onChange;
    const lastSaved = saved.reduce((last, { sequence }) => Math.max(last, sequence), 0);
    this.#lastSequence = Math.max(lastSaved + SEQUENCES_SKIPPED, Math.floor(env.wallMs()) * SEQUENCES_PER_MS);
    for (const event of saved) this.#append(event);
  }

  /** `summary` is for an event that has happened several times before it is recorded. */
  record(
    { writeId, ...given }: NewEvent,
    details?: Readonly<Record<string, unknown>>,
    summary?: Pick<LoggedEvent, "count" | "firstAtMs">,
  ): void {
    const event = {
      ...given,
      text: printable(given.text, TEXT_CHARACTERS_MAX),
      error: given.error && printable(given.error, FIELD_CHARACTERS_MAX),
      user: given.user && printable(given.user, FIELD_CHARACTERS_MAX),
    };
    const list = this.#listOf(event);
    if (event.outcome === "started") return this.#writeLine(list, event, details);
    this.#lastSequence += 1;
    const sequence = this.#lastSequence;
    const atMs = Math.floor(this.#env.wallMs());
    const { count = 1, firstAtMs = atMs } = summary ?? {};
    const last = list.events.at(-1);
    const isRepeated = last !== undefined && Math.abs(atMs - last.firstAtMs) < PERIOD_MS && isSameEvent(last, event);
    const earlierIds = (isRepeated && last.writeIds) || [];
    const ids = writeId === undefined ? {} : { writeIds: [...earlierIds, writeId].slice(-WRITE_IDS_MAX) };
    if (isRepeated)
      list.events[list.events.length - 1] = { ...last, ...ids, sequence, atMs, count: last.count + count };
    else this.#append({ ...event, ...ids, sequence, previous: last?.sequence, atMs, firstAtMs, count });
    this.#writeLine(list, event, details);
    this.#onChange(listNameOf(event), list.events);
    this.onRecorded?.();
  }

  /** In each list, the oldest event comes first. */
  lists(): (readonly LoggedEvent[])[] {
    return [...this.#lists.values()].map(({ events }) => events);
  }

  /** Returns the latest events of one kind or of all, newest first. */
  latest(count: number, kind?: EventKind): LoggedEvent[] {
    return [...this.#lists.values()]
      .flatMap(({ events }) => (kind === undefined || events[0]?.kind === kind ? events : []))
      .sort((left, right) => right.sequence - left.sequence)
      .slice(0, count);
  }

  #append(event: LoggedEvent): void {
    const { events } = this.#listOf(event);
    if (events.push(event) > capacityOf(event)) events.shift();
  }

  #listOf(event: NewEvent): EventList {
    const name = listNameOf(event);
    const list = this.#lists.get(name) ?? { events: [], periodEndMs: 0, linesLeft: 0, omittedLines: 0 };
    this.#lists.set(name, list);
    return list;
  }

  #writeLine(list: EventList, event: NewEvent, details: Readonly<Record<string, unknown>> | undefined): void {
    const nowMs = this.#env.monotonicMs();
    if (nowMs >= list.periodEndMs) {
      list.periodEndMs = nowMs + PERIOD_MS;
      list.linesLeft = LINES_PER_PERIOD_MAX;
    }
    if (list.linesLeft === 0) {
      list.omittedLines += 1;
      return;
    }
    logEvent(this.#env, event, list.omittedLines === 0 ? details : { ...details, omitted: list.omittedLines });
    list.linesLeft -= 1;
    list.omittedLines = 0;
  }
}
