import type { RespValue } from "@sherd/client/protocol";
import { useEffect, useMemo, useState } from "preact/hooks";
import { applyChange, type Change } from "../../model/changes.ts";
import type { Caller, Command, Page, ReadPage } from "../../model/commands.ts";
import { type Loaded, useLoad, useSignedIn } from "../common/hooks.ts";
import type { Connection, NodeAccess } from "../common/node.ts";

/** One database. Reads share a connection, which is opened again after a failure. Each change has its own. */
export class Database implements Caller {
  readonly number: number;
  readonly #node: NodeAccess;
  #connection: Promise<Connection> | undefined;
  #isClosed = false;

  constructor(node: NodeAccess, number: number) {
    this.#node = node;
    this.number = number;
  }

  async call(command: Command, replyBytesMax?: number): Promise<RespValue> {
    if (this.#isClosed) throw new Error("The view was closed.");
    this.#connection ??= this.#open();
    return (await this.#connection).call(command, replyBytesMax);
  }

  change(key: Uint8Array, change: Change, mayRunScripts = false): Promise<void> {
    return this.#node.withConnection(this.number, (caller) => applyChange(caller, key, change, mayRunScripts));
  }

  close(): void {
    this.#isClosed = true;
    // The read that opened the connection has received any failure to do so.
    void this.#connection?.then(
      (connection) => connection.close(),
      () => {},
    );
  }

  async #open(): Promise<Connection> {
    const forget = (): void => {
      this.#connection = undefined;
    };
    try {
      const connection = await this.#node.connect(this.number);
      connection.onClose = forget;
      return connection;
    } catch (error) {
      forget();
      throw error;
    }
  }
}

/** Returns a database with a connection of its own, which is closed with the component. */
export function useDatabase(number: number): Database {
  const { node } = useSignedIn();
  const database = useMemo(() => new Database(node, number), [number]);
  useEffect(() => () => database.close(), [database]);
  return database;
}

/**
 * A search takes many calls. Once it is aborted it makes no more, because they would delay the search that replaces it.
 */
const abortable = (caller: Caller, signal: AbortSignal): Caller => ({
  async call(command, replyBytesMax) {
    signal.throwIfAborted();
    return await caller.call(command, replyBytesMax);
  },
});

export interface Pages<Row> extends Loaded<Page<Row>> {
  readonly isLoading: boolean;
  /** The first page is 1. */
  readonly number: number;
  readonly onPrevious: (() => void) | undefined;
  readonly onNext: (() => void) | undefined;
  /** Defined while a search shows its progress. */
  readonly onStop: (() => void) | undefined;
}

/**
 * Shows one page at a time. A new `first` returns to the first page, and a new `version` reads the page again. With
 * `showsProgress`, a search goes on until its page is full or the user stops it.
 */
export function usePages<Row>(
  database: Database,
  first: ReadPage<Row>,
  version: number,
  showsProgress = false,
): Pages<Row> {
  const [visited, setVisited] = useState([first]);
  const trail = visited[0] === first ? visited : [first];
  const read = trail.at(-1) as ReadPage<Row>;
  const stop = useMemo(() => new AbortController(), [read, version]);
  const [progress, setProgress] = useState<{ readonly stop: AbortController; readonly page: Page<Row> }>();
  const onProgress = (page: Page<Row>): boolean => {
    setProgress({ stop, page });
    return !stop.signal.aborted;
  };
  const loaded = useLoad((signal) => read(abortable(database, signal), showsProgress ? onProgress : undefined), [stop]);
  const partial = loaded.isLoading && progress?.stop === stop ? progress.page : undefined;
  const next = loaded.isLoading ? undefined : loaded.value?.next;
  return {
    ...loaded,
    ...(partial && { value: partial, error: undefined }),
    onStop: partial && (() => stop.abort()),
    number: trail.length,
    onPrevious: trail.length > 1 ? () => setVisited(trail.slice(0, -1)) : undefined,
    onNext: next && (() => setVisited([...trail, next])),
  };
}
