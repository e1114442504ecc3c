import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { CollectedReports, Reports, Session, Topic } from "../../model/api.ts";
import { extended, NO_SERIES, type Series } from "../../model/series.ts";
import type { NodeAccess } from "./node.ts";

export interface SignedIn {
  readonly node: NodeAccess;
  readonly session: Session;
}

export const SignedInContext = createContext<SignedIn | undefined>(undefined);
export const useSignedIn = (): SignedIn => useContext(SignedInContext) as SignedIn;

export interface Loaded<Value> {
  readonly value?: Value | undefined;
  readonly error?: Error | undefined;
}

/**
 * Loads a value at an interval, but not while the page is hidden. After a failure the last value remains. `load` gets
 * that value.
 */
export function usePoll<Value>(
  load: ((previous: Value | undefined) => Promise<Value>) | undefined,
  intervalMs: number,
): Loaded<Value> {
  const [loaded, setLoaded] = useState<Loaded<Value>>({});
  useEffect(() => {
    if (load === undefined) return undefined;
    let value: Value | undefined;
    let timer: number | undefined;
    let [isStopped, isLoading] = [false, false];
    const poll = async (): Promise<void> => {
      clearTimeout(timer);
      if (isStopped || isLoading || document.hidden) return;
      isLoading = true;
      try {
        value = await load(value);
        setLoaded({ value });
      } catch (error) {
        setLoaded({ value, error: error as Error });
      }
      isLoading = false;
      timer = setTimeout(start, intervalMs);
    };
    const start = (): void => void poll();
    document.addEventListener("visibilitychange", start);
    start();
    return () => {
      isStopped = true;
      document.removeEventListener("visibilitychange", start);
    };
  }, [load === undefined]);
  return loaded;
}

/** Polls the reports of all nodes, unless the user may not see them. */
export function useReports<T extends Topic>(topic: T, intervalMs: number): Loaded<CollectedReports<T>> {
  const { node, session } = useSignedIn();
  const refusal = session.refusals[topic];
  const loaded = usePoll(refusal === undefined ? () => node.get<CollectedReports<T>>(topic) : undefined, intervalMs);
  return refusal === undefined ? loaded : { error: new Error(refusal) };
}

const SERIES_POLL_MS = 3_000;

/** Like `useReports`, but asks only for the samples that are new. */
export function useSeries<T extends "history" | "load">(topic: T): Loaded<Series<Reports[T][number]>> {
  type Known = Series<Reports[T][number]>;
  const { node, session } = useSignedIn();
  const refusal = session.refusals[topic];
  const load = async (series: Known = NO_SERIES): Promise<Known> =>
    extended<Reports[T][number]>(series, await node.get<CollectedReports<T>>(`${topic}?after=${series.afterMs}`));
  const loaded = usePoll(refusal === undefined ? load : undefined, SERIES_POLL_MS);
  return refusal === undefined ? loaded : { error: new Error(refusal) };
}

/**
 * Loads a value whenever an input changes. The previous value remains meanwhile. The signal aborts when the result is
 * no longer needed, and that result is dropped.
 */
export function useLoad<Value>(
  load: (signal: AbortSignal) => Promise<Value>,
  inputs: readonly unknown[],
): Loaded<Value> & { readonly isLoading: boolean } {
  const [loaded, setLoaded] = useState<Loaded<Value> & { readonly inputs?: readonly unknown[] }>({});
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    load(signal).then(
      (value) => signal.aborted || setLoaded({ value, inputs }),
      (error: Error) => signal.aborted || setLoaded({ error, inputs }),
    );
    return () => controller.abort();
  }, inputs);
  return { ...loaded, isLoading: loaded.inputs?.every((input, at) => input === inputs[at]) !== true };
}

/** Returns a value of the browser, and renders again when `event` says that it has changed. */
function useBrowserValue<Value>(target: EventTarget, event: string, read: () => Value): Value {
  const [value, setValue] = useState(read);
  useEffect(() => {
    const update = (): void => setValue(read());
    target.addEventListener(event, update);
    update();
    return () => target.removeEventListener(event, update);
  }, []);
  return value;
}

const DARK = matchMedia("(prefers-color-scheme: dark)");
/** A canvas must be drawn again when the color scheme changes. */
export const useIsDark = (): boolean => useBrowserValue(DARK, "change", () => DARK.matches);
export const colorOf = (name: string): string => getComputedStyle(document.body).getPropertyValue(`--${name}`);

/** The address has the form `#/view?parameters`. */
export function useRoute(): { readonly view: string; readonly parameters: URLSearchParams } {
  const hash = useBrowserValue(window, "hashchange", () => location.hash);
  const [, view = "", query = ""] = /^#\/(\w*)\??(.*)$/.exec(hash) ?? [];
  return { view, parameters: new URLSearchParams(query) };
}

/** `key` is in escaped form. */
export const linkToKey = (database: number, key?: string): string =>
  `#/data?${new URLSearchParams({ db: `${database}`, ...(key !== undefined && { key }) })}`;

/** `index` is in escaped form. */
export const linkToIndex = (index: string, query = ""): string =>
  `#/search?${new URLSearchParams({ index, ...(query !== "" && { query }) })}`;
