const listenersOf = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `listener` when the signal is aborted, and returns a function that unregisters it. All listeners of a signal
 * share one event listener, because Node warns when a signal has more than ten.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = listenersOf.get(signal) ?? listen(signal);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function listen(signal: AbortSignal): Set<() => void> {
  const listeners = new Set<() => void>();
  listenersOf.set(signal, listeners);
  const notify = (): void => {
    for (const listener of listeners) listener();
  };
  signal.addEventListener("abort", notify, { once: true });
  return listeners;
}
