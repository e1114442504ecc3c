import { ByteWriter } from "../base/index.ts";
import type { Connection, ConnectionHandler, Network } from "../env/index.ts";
import { writePreamble } from "./codec.ts";
import { beginFrame, type Checksummer, endFrame } from "./frames.ts";
import { RELAY_READY, type RelayRequest, writeRelayRequest } from "./relay-codec.ts";
import type { PeerAddress } from "./stream.ts";

/** Like `Network.dial`, but through the node at `relay`. The connection opens when that node has reached the target. */
export function dialThroughRelay(
  env: Checksummer,
  network: Network,
  relay: PeerAddress,
  request: RelayRequest,
  handler: ConnectionHandler,
): Connection {
  let isRequestWritten = false;
  let isRelayReady = false;
  const isOpen = (): boolean => isRequestWritten && isRelayReady;
  const connection = network.dial(relay.host, relay.port, {
    onOpen() {
      const out = new ByteWriter();
      writePreamble(out);
      const start = beginFrame(out);
      writeRelayRequest(out, request);
      endFrame(out, start, env);
      isRequestWritten = connection.write(out.view());
    },
    onDrain() {
      if (isOpen()) return handler.onDrain();
      isRequestWritten = true;
      if (isOpen()) handler.onOpen();
    },
    onData(bytes) {
      if (isOpen()) return handler.onData(bytes);
      // The target sends nothing before it has a hello, so the relay's byte comes alone.
      if (isRelayReady || bytes.length !== 1 || bytes[0] !== RELAY_READY) {
        connection.close();
        return handler.onClose("failed");
      }
      isRelayReady = true;
      if (isOpen()) handler.onOpen();
    },
    // The reason is never `refused`, because a closed port of the relay does not show that the target has exited.
    onClose: () => handler.onClose(isOpen() ? "ended" : "failed"),
  });
  return connection;
}
