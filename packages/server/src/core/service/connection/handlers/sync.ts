import { latin1, latin1Bytes } from "../../../base/index.ts";
import {
  AsyncReply,
  err,
  type NodeHandlers,
  OK,
  quoted,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../../execution/commands/index.ts";
import type { Client, SharedState } from "../state/index.ts";

const NO_REPLICAS = err(
  "SYNC only sends a file to `redis-cli --rdb` of version 6.2 or newer. sherd has no Redis replicas; use `sherd copy` or `sherd export --format rdb`.",
);
const BUSY = err("this node is already sending an RDB file; try again later, or use another node");
/** The file ends with a random marker, because its length is not known in advance. */
const MARKER_BYTES = 40;

/**
 * Implements the part of Redis' replication protocol that `redis-cli --rdb` uses. A real Redis replica is rejected,
 * because sherd would not send it the writes that follow the file.
 */
export function syncHandlers({ serverInfo, settings }: SharedState): NodeHandlers<Client> {
  const wantOnlyFile = new WeakSet<Client>();
  let isSending = false;

  function replconf(args: readonly Uint8Array[], client: Client): Reply {
    if (args.length % 2 === 1) return SYNTAX_ERROR;
    for (let at = 0; at < args.length; at += 2) {
      const [name, value] = args.slice(at, at + 2) as [Uint8Array, Uint8Array];
      if (word(name) === "rdb-only" && word(value) === "1") wantOnlyFile.add(client);
      else if (word(name) !== "capa") return err(`Unrecognized REPLCONF option: ${quoted(name)}`);
    }
    return OK;
  }

  function sync(client: Client): Reply | AsyncReply {
    const { transfers, secrets } = serverInfo;
    if (!wantOnlyFile.has(client) || transfers === undefined) return NO_REPLICAS;
    if (isSending) return BUSY;
    isSending = true;
    const { socket } = client;
    const marker = secrets.randomBytes(MARKER_BYTES).map((byte) => 0x61 + (byte % 26));
    let hasBegun = false;
    const cancel = transfers.exportRdb({
      user: client.user,
      target: settings.rdbTarget,
      output: {
        write(bytes) {
          if (!hasBegun) socket.write(latin1Bytes(`$EOF:${latin1(marker)}\r\n`));
          hasBegun = true;
          socket.write(bytes);
        },
        get pendingBytes() {
          return socket.pendingBytes;
        },
      },
      done(failure) {
        isSending = false;
        if (!hasBegun) return asyncReply.complete(err(`the export failed: ${failure}`));
        // The protocol has no way to report an error now. A file without the marker is incomplete.
        if (failure === undefined) socket.write(marker);
        socket.close();
      },
    });
    const asyncReply = new AsyncReply(cancel);
    return asyncReply;
  }

  return { replconf, sync: (_, client) => sync(client) };
}
