/** Finds a host that is up, so that a command does not wait for one that is gone. */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { RespAddress } from "./address.ts";

/** The head start of each address over the next one, as in Happy Eyeballs (RFC 8305). */
const HEAD_START_MS = 250;
/** The search ends this long after the last attempt has begun. The caller's own attempts then report the reasons. */
const LAST_ATTEMPT_MS = 1_000;

/** A node would log a warning about a client that leaves before the end of the TLS handshake. */
function probe({ host, port, tls }: RespAddress): Socket {
  const close = (): void => void socket.end().resume();
  const socket = tls === undefined ? connect({ host, port }, close) : connectTls({ host, port, ...tls }, close);
  return socket;
}

/** Returns the index of the address that first accepts a TCP connection, or undefined. It sends no command. */
export function firstListening(addresses: readonly RespAddress[]): Promise<number | undefined> {
  return new Promise((resolve) => {
    const pending = new Set<Socket>();
    let begun = 0;
    let timer: NodeJS.Timeout | undefined;
    const end = (index?: number): void => {
      clearTimeout(timer);
      for (const socket of pending) socket.destroy();
      pending.clear();
      resolve(index);
    };
    const tryNext = (): void => {
      const index = begun;
      const address = addresses[index];
      if (address === undefined) return pending.size === 0 ? end() : undefined;
      begun += 1;
      const socket = probe(address);
      pending.add(socket);
      socket.on("error", () => pending.delete(socket) && tryNext());
      socket.once("connect", () => {
        pending.delete(socket.unref());
        end(index);
      });
      clearTimeout(timer);
      timer = begun < addresses.length ? setTimeout(tryNext, HEAD_START_MS) : setTimeout(end, LAST_ATTEMPT_MS);
    };
    tryNext();
  });
}
