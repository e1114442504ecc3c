/* The parameters of nodes, such as `timeout`, that CONFIG SET has stored in a cluster's map. */
import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import type { StoredParameters } from "../../core/replication/cluster/index.ts";
import { sentence } from "../../remote/types.ts";
import type { Store } from "../data/index.ts";
import { failingIfInDoubt } from "../data/store/map-edits.ts";
import { fieldsOf, textOf } from "../data/store/replies.ts";

type Parameter = readonly [name: string, value: string];

export const parametersIn = (stored: StoredParameters = {}): Parameter[] =>
  Object.entries(stored).map(([name, { value }]) => [name, value]);

/** The store's own connections may lead to cluster ports, where CONFIG SET changes a parameter of only one node. */
async function config(store: Store, args: readonly string[], advice: string): Promise<RespValue> {
  const send = (): Promise<RespValue> =>
    store.withConnection(store.address, (connection) => connection.call(["CONFIG", ...args]));
  const reply = await store.retry(() =>
    args[0] === "SET" ? failingIfInDoubt(send(), `CONFIG SET at ${store.name}`) : send(),
  );
  if (!(reply instanceof RespError)) return reply;
  const detail = `CONFIG ${args.join(" ")} at ${store.name}: ${sentence(reply.message)}`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice });
}

/** Whether CONFIG SET at the store's address changes all nodes. */
export async function reachesAllNodes(store: Store, advice: string): Promise<boolean> {
  const fields = fieldsOf(await config(store, ["GET", "cluster-enabled", "resp-port-mode"], advice));
  return textOf(fields.get("cluster-enabled")) === "no" && textOf(fields.get("resp-port-mode")) === "single";
}

export async function mustReachAllNodes(store: Store, parameters: readonly Parameter[], advice: string): Promise<void> {
  if (parameters.length === 0 || (await reachesAllNodes(store, advice))) return;
  const names = parameters.map(([name]) => name).join(", ");
  const detail = `The backup has parameters for all nodes (${names}), but CONFIG SET at ${store.name} changes only one node. It needs a proxy, or the RESP port with resp-port-mode single.`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice });
}

/** Also sets those that the node already has, because its value may be a startup setting that other nodes lack. */
export async function setParameters(store: Store, parameters: readonly Parameter[], advice: string): Promise<void> {
  if (parameters.length > 0) await config(store, ["SET", ...parameters.flat()], advice);
}
