/** Finds a host that is up, so that a command does not wait for one that is gone. */
import { connect, type Socket } from "node:net";

/** The head start of each address over the next one, as in Happy Eyeballs (RFC 8305). */
const HEAD_START_MS = 250;
/** The search ends this long after the last attempt has begun. The caller's own attempts then report the reasons. */
const LAST_ATTEMPT_MS = 1_000;

/** Returns the index of the address that first accepts a TCP connection, or undefined. It sends nothing. */
export function firstListening(
  addresses: readonly { readonly host: string; readonly port: number }[],
): Promise<number | undefined> {
  return new Promise((resolve) => {
    const sockets: Socket[] = [];
    let failures = 0;
    let timer: NodeJS.Timeout | undefined;
    const end = (index?: number): void => {
      clearTimeout(timer);
      for (const socket of sockets) socket.destroy();
      resolve(index);
    };
    const tryNext = (): void => {
      const index = sockets.length;
      const address = addresses[index];
      if (address === undefined) return failures === index ? end() : undefined;
      const socket = connect({ host: address.host, port: address.port }, () => end(index));
      sockets.push(socket);
      socket.once("error", () => {
        failures += 1;
        tryNext();
      });
      clearTimeout(timer);
      timer = index + 1 < addresses.length ? setTimeout(tryNext, HEAD_START_MS) : setTimeout(end, LAST_ATTEMPT_MS);
    };
    tryNext();
  });
}
