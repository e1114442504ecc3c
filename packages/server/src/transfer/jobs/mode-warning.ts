import { fieldsOf, SHERD_HELLO, type Store, textOf } from "../data/index.ts";

const CONSEQUENCE = "A program that detects a cluster, such as JuiceFS, may then look for its keys under other names.";
const MANUAL = "(docs/use/clients.md#the-mode-of-the-resp-port)";

/** For sherd, the answer is about the RESP port, whichever port the store uses. */
async function looksSingle(store: Store): Promise<boolean> {
  if (store.topology.kind !== "sherd") return store.topology.kind === "single";
  const hello = await store.call(new Uint8Array(0), SHERD_HELLO);
  return textOf(fieldsOf(hello).get("resp_port_mode")) === "single";
}

/** Warns if programs would take only one of the source and a sherd target for a cluster. */
export async function warnOfOtherMode(source: Store, target: Store): Promise<void> {
  if (target.topology.kind !== "sherd") return;
  const isSourceSingle = await looksSingle(source);
  if (isSourceSingle === (await looksSingle(target))) return;
  const [was, is, mode] = isSourceSingle
    ? ["a single server", "a cluster", "single"]
    : ["a cluster", "a single server", "cluster"];
  target.notify(
    `warning: ${source.name} looks like ${was} to its clients, but the target's RESP port looks like ${is}. ` +
      `${CONSEQUENCE} For such a program, run \`CONFIG SET resp-port-mode ${mode}\`, or set respPortMode: ${mode} on every node ${MANUAL}.\n`,
  );
}

/** The same for an RDB or append-only file, which need not say what kind of server wrote it. */
export async function warnOfModeForFile(name: string, target: Store): Promise<void> {
  if (target.topology.kind !== "sherd" || (await looksSingle(target))) return;
  target.notify(
    `warning: The target's RESP port looks like a cluster. ${CONSEQUENCE} ` +
      `If ${name} is from a single Redis, run \`CONFIG SET resp-port-mode single\`, or set respPortMode: single on every node ${MANUAL}.\n`,
  );
}
