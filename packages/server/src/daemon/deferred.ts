export interface Deferred<T> {
  readonly promise: Promise<T>;
  resolve(value: T): void;
  reject(error: Error): void;
}

export function deferred<T>(): Deferred<T> {
  let resolvers: Pick<Deferred<T>, "resolve" | "reject"> | undefined;
  const promise = new Promise<T>((resolve, reject) => {
    resolvers = { resolve, reject };
  });
  return { promise, ...(resolvers as Pick<Deferred<T>, "resolve" | "reject">) };
}

/** Prevents an unhandled rejection. Callers that await the promise still get the error. */
export const ignoreRejection = (promise: Promise<unknown>): void => void promise.catch(() => {});
