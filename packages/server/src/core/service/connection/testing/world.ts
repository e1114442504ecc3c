import type { ServerInfo } from "../../admin/index.ts";
import { Connections } from "../connections.ts";
import { FakeClient, type Shown, testServerInfo } from "./fake-client.ts";
import { FakeNode, type FakeNodeOptions } from "./fake-node.ts";

/** The connections of a fake node, with clocks that the test advances. */
export interface World {
  readonly node: FakeNode;
  readonly connections: Connections;
  readonly client: FakeClient;
  /** Opens another client, on the cluster port if `redirect` is set. */
  another(redirect?: boolean): FakeClient;
  /** Advances all clocks, and runs a tick. */
  after(ms: number): void;
  /** Advances all clocks, and runs an event-loop iteration. */
  iterate(afterMs: number): void;
}

export const WALL_MS = 1_700_000_000_000;

export function world(options: FakeNodeOptions = {}, serverInfo: Partial<ServerInfo> = {}): World {
  // The clock does not start at 0, because a real monotonic clock does not.
  let nowMs = 5_000;
  const node = new FakeNode(options);
  const connections = new Connections(node, {
    ...testServerInfo,
    wallMs: () => WALL_MS + nowMs,
    uptimeMs: () => nowMs,
    ...serverInfo,
  });
  node.tick(nowMs);
  const another = (redirect = false): FakeClient => {
    const client = new FakeClient(connections, redirect);
    if (node.manual) readBefore(node, client);
    return client;
  };
  return {
    node,
    connections,
    client: another(),
    another,
    after(ms) {
      nowMs += ms;
      node.tick(nowMs);
    },
    iterate(afterMs) {
      nowMs += afterMs;
      node.iterate();
    },
  };
}

/** Reads small values until the client's `ReadWindow` is fully open. */
export function readBefore(node: FakeNode, client: FakeClient): void {
  node.manual = false;
  for (let replies = 0; replies < 16; replies += 1) client.ask("GET", "none");
  node.iterate();
  node.executed.length = 0;
  client.writes = 0;
  node.manual = true;
}

/** The fields of a line of CLIENT LIST. */
export const fieldsOf = (line: Shown): Record<string, string> =>
  Object.fromEntries(
    (line as string)
      .trim()
      .split(" ")
      .map((field) => field.split("=") as [string, string]),
  );

/** Parses the `name:value` lines of INFO. */
export const infoOf = (text: Shown): Record<string, string> =>
  Object.fromEntries(
    (text as string)
      .split("\r\n")
      .filter((line) => line.includes(":"))
      .map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 1)]),
  );
